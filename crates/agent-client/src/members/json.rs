//! Member lists in JSON.

use std::fmt;

use serde::de::{
    self, Deserialize, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor,
};

use crate::members::{List, Member, ParseError, Product, Status, Tags, host_port};

/// Parses a member list of Serf, Consul, Nomad or the reference agent.
///
/// # Errors
///
/// [`ParseError`] says why the text is not such a list, and where.
pub fn parse_json(json: &[u8]) -> Result<List, ParseError> {
    let document = if json.starts_with(b"[") {
        serde_json::from_slice(json).map(|members| Document { members, ..Document::default() })
    } else {
        serde_json::from_slice(json)
    };
    let document: Document =
        document.map_err(|error| syntax_error(json, error.line(), error.column()))?;
    document.list()
}

pub(super) fn syntax_error(json: &[u8], line: usize, column: usize) -> ParseError {
    match str::from_utf8(json) {
        Ok(_) => ParseError::Syntax { line, column },
        Err(_) => ParseError::NotUtf8 { line },
    }
}

/// An array of members. Serf, Nomad and the reference agent print an object around it.
#[derive(Default, serde::Deserialize)]
struct Document {
    #[serde(alias = "Members")]
    members: Option<Entries>,
    #[serde(rename = "ServerName")]
    nomad: Option<IgnoredAny>,
    event: Option<IgnoredAny>,
}

/// The members of an array, each converted as soon as it is parsed.
#[derive(Default)]
pub(super) struct Entries {
    list: List,
    /// The first member that lacks a field. It is reported after the errors of syntax.
    incomplete: Option<ParseError>,
    is_catalog: bool,
}

/// A member whose fields may be missing, so that the error can name the member.
#[derive(serde::Deserialize)]
pub(super) struct Entry {
    #[serde(alias = "Name")]
    name: Option<String>,
    #[serde(alias = "Addr")]
    addr: Option<String>,
    #[serde(alias = "Port")]
    port: Option<u64>,
    #[serde(alias = "Status")]
    status: Option<Spelt>,
    #[serde(alias = "Tags")]
    tags: Option<Tags>,
    /// The name in Consul's catalog.
    #[serde(rename = "Node")]
    node: Option<IgnoredAny>,
}

/// A status, as a number or a word.
struct Spelt {
    status: Status,
    is_number: bool,
}

impl Document {
    fn list(self) -> Result<List, ParseError> {
        if self.event.is_some() {
            return Err(ParseError::Event);
        }
        let list = self.members.ok_or(ParseError::NoMembers)?.list()?;
        Ok(List { product: self.nomad.map(|_| Product::Nomad).or(list.product), ..list })
    }
}

impl Entries {
    pub(super) fn add(&mut self, entry: Entry) {
        self.is_catalog |= entry.name.is_none() && entry.node.is_some();
        if self.incomplete.is_some() {
            return;
        }
        let number = self.list.members.len() + 1;
        if number == 1 {
            self.list.product = entry.product();
        }
        match entry.member() {
            Ok(member) => self.list.members.push(member),
            Err((name, field)) => {
                self.incomplete = Some(ParseError::Incomplete { number, name, field });
            }
        }
    }

    pub(super) fn list(self) -> Result<List, ParseError> {
        if self.is_catalog {
            return Err(ParseError::Catalog);
        }
        self.incomplete.map_or(Ok(self.list), Err)
    }
}

impl<'de> Deserialize<'de> for Entries {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Self::default())
    }
}

impl<'de> Visitor<'de> for Entries {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("members")
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut array: A) -> Result<Self, A::Error> {
        while let Some(entry) = array.next_element()? {
            self.add(entry);
        }
        Ok(self)
    }
}

impl Entry {
    /// Recognises the agent. Only Consul has numbers for states, and Nomad has its own role.
    fn product(&self) -> Option<Product> {
        if self.status.as_ref().is_some_and(|status| status.is_number) {
            return Some(Product::Consul);
        }
        match self.tags.as_ref()?.get("role") {
            Some("nomad") => Some(Product::Nomad),
            _ => Some(Product::Serf),
        }
    }

    /// Converts the member. An error has its name and the missing field.
    fn member(self) -> Result<Member, (String, &'static str)> {
        let Some(name) = self.name else { return Err((String::new(), "name")) };
        let Some(addr) = self.addr else { return Err((name, "gossip address")) };
        let addr = match self.port {
            Some(port) => host_port(without_port(&addr, port), port),
            // The reference agent includes the port.
            None if addr.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok()) => {
                addr.into_bytes()
            }
            None => return Err((name, "gossip port")),
        };
        let Some(Spelt { status, .. }) = self.status else { return Err((name, "status")) };
        Ok(Member {
            name: name.into_bytes(),
            addr: Some(addr),
            status,
            tags: self.tags.unwrap_or_default(),
        })
    }
}

/// Removes the port, which `serf members` repeats in the address.
fn without_port(addr: &str, port: u64) -> &str {
    let Some((host, end)) = addr.rsplit_once(':') else { return addr };
    let is_host = !host.contains(':') || (host.starts_with('[') && host.ends_with(']'));
    if is_host && end.parse() == Ok(port) { host } else { addr }
}

impl<'de> Deserialize<'de> for Spelt {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(WordOrNumber)
    }
}

/// Consul uses Serf's numbers for states, and all other agents its words.
struct WordOrNumber;

impl Visitor<'_> for WordOrNumber {
    type Value = Spelt;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a status: a word or a number")
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Spelt, E> {
        const WORDS: [&str; 5] = ["none", "alive", "leaving", "left", "failed"];
        let word = usize::try_from(number).ok().and_then(|number| WORDS.get(number));
        let other = || Status::Other(number.to_string());
        Ok(Spelt { status: word.map_or_else(other, |word| Status::parse(word)), is_number: true })
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<Spelt, E> {
        Ok(Spelt { status: Status::Other(number.to_string()), is_number: true })
    }

    fn visit_str<E: de::Error>(self, word: &str) -> Result<Spelt, E> {
        Ok(Spelt { status: Status::parse(word), is_number: false })
    }
}

impl<'de> Deserialize<'de> for Tags {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(OfMap)
    }
}

/// Passes text to a function without a copy. It may not be UTF-8, because `MessagePack` allows that.
struct WithText<F>(F);

impl<'de, T, F: FnOnce(&str) -> T> DeserializeSeed<'de> for WithText<F> {
    type Value = T;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<T, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl<T, F: FnOnce(&str) -> T> Visitor<'_> for WithText<F> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("text")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        Ok(self.0(text))
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<T, E> {
        Ok(self.0(&String::from_utf8_lossy(bytes)))
    }
}

/// Keeps only the tags that [`Tags`] needs.
struct OfMap;

impl<'de> Visitor<'de> for OfMap {
    type Value = Tags;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("tags")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Tags, A::Error> {
        let mut tags = Tags::default();
        while let Some(index) = map.next_key_seed(WithText(Tags::index))? {
            map.next_value_seed(WithText(|value: &str| {
                index.map(|index| tags.add_at(index, value))
            }))?;
        }
        Ok(tags)
    }
}
