pub type Id = [u8; 32];

pub fn name_of(id: &Id) -> String {
    id.map(|byte| format!("{byte:02x}")).concat()
}

pub fn address_of(id: &Id) -> String {
    format!("{}.invalid:1", name_of(id))
}

pub fn id_at(address: &str) -> Option<Id> {
    let hex = address.strip_suffix(".invalid:1")?;
    let byte = |at| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok();
    (0..hex.len()).step_by(2).map(byte).collect::<Option<Vec<u8>>>()?.try_into().ok()
}
