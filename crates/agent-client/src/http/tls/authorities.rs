//! The certificate authorities that a client trusts.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use super::Pem;
use crate::file::{Followed, PEM_BYTES, too_large};
use crate::http::{Options, OptionsError};

/// The maximum number of entries in and below a directory. That of all public authorities has about 300.
const MAX_ENTRIES: usize = 4096;

/// The files of the authorities, read but not parsed.
#[derive(Hash)]
pub(super) enum Authorities {
    Files(Vec<Pem>),
    /// Those of the system, whose changes are not followed.
    System,
}

impl Authorities {
    /// Reads the file, or else the directory. The agents' tools have the same order of priority.
    pub(super) fn read(options: &Options) -> Result<Self, OptionsError> {
        if let Some(file) = &options.ca_file {
            return Ok(Self::Files(vec![Pem::read(file)?]));
        }
        let Some(directory) = &options.ca_path else { return Ok(Self::System) };
        let (mut found, mut other, mut bytes) = (Vec::new(), None, 0);
        for path in files(directory)? {
            let pem = Pem::read(&Followed::new(path))?;
            bytes += pem.text.len();
            if bytes > PEM_BYTES {
                return Err(failed(directory, &too_large(PEM_BYTES)));
            }
            if pem.text.contains("-----BEGIN CERTIFICATE-----") {
                found.push(pem);
            } else {
                other.get_or_insert(pem);
            }
        }
        // Keys and notes may be beside the certificates. If there is nothing else, the error names one of them.
        if found.is_empty() {
            let none = || failed(directory, &io::Error::other("it has no certificates"));
            found.push(other.ok_or_else(none)?);
        }
        Ok(Self::Files(found))
    }

    /// Returns at least one certificate.
    pub(super) fn certificates(&self) -> Result<Vec<CertificateDer<'static>>, OptionsError> {
        let mut roots = Vec::new();
        match self {
            Self::Files(files) => {
                for file in files {
                    roots.extend(file.certificates()?);
                }
            }
            Self::System => roots = of_system()?,
        }
        if roots.is_empty() { Err(OptionsError::NoSystemRoots) } else { Ok(roots) }
    }
}

/// Returns the authorities of the system. The file of `SSL_CERT_FILE` is read here, because the crate has no limit.
fn of_system() -> Result<Vec<CertificateDer<'static>>, OptionsError> {
    let Some(path) = env::var_os("SSL_CERT_FILE").map(PathBuf::from).filter(|path| path.exists())
    else {
        return Ok(rustls_native_certs::load_native_certs().certs);
    };
    let text = Followed::new(path).read(PEM_BYTES)?;
    let mut roots: Vec<_> = CertificateDer::pem_slice_iter(text.as_bytes()).flatten().collect();
    for directory in env::var_os("SSL_CERT_DIR").iter().flat_map(env::split_paths) {
        roots.extend(rustls_native_certs::load_certs_from_paths(None, Some(&directory)).certs);
    }
    Ok(roots)
}

/// Returns the regular files in and below a directory. Links to directories are not followed, so there is no cycle.
fn files(top: &Path) -> Result<Vec<PathBuf>, OptionsError> {
    let (mut files, mut directories, mut entries) = (Vec::new(), vec![top.to_owned()], 0);
    while let Some(directory) = directories.pop() {
        let unreadable = |error| failed(&directory, &error);
        for entry in fs::read_dir(&directory).map_err(unreadable)? {
            let entry = entry.map_err(unreadable)?;
            entries += 1;
            if entries > MAX_ENTRIES {
                let why = format!(
                    "it has more than {MAX_ENTRIES} files; check that this is the right directory"
                );
                return Err(failed(top, &io::Error::other(why)));
            }
            if entry.file_type().map_err(unreadable)?.is_dir() {
                directories.push(entry.path());
            } else if entry.path().is_file() {
                files.push(entry.path());
            }
        }
    }
    files.sort();
    Ok(files)
}

fn failed(path: &Path, error: &io::Error) -> OptionsError {
    OptionsError::File { path: path.to_owned(), why: error.to_string() }
}
