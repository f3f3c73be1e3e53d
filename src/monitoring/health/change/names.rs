//! Estimates the importance of files and directories from their names.

/// Folders whose files are installed, built, downloaded or thrown away, so that deleting them loses nothing.
const REPLACEABLE_DIRS: &str = "usr boot lib64 snap nix flatpak apt dpkg log logs spool tmp temp trash downloads node_modules vendor \
    target build dist venv site-packages releases sessions overlay2 steamapps";
/// Documents and media. They never begin with high-entropy data.
const DOCUMENT_EXTENSIONS: &str = "txt md csv rtf pdf doc docx xls xlsx ppt pptx odt ods odp zip gz jpg jpeg png gif heic webp tif tiff raw \
    cr2 nef dng mp3 flac mp4 mov mkv avi";
const CIPHERTEXT_EXTENSIONS: &str = "gpg pgp asc age enc aes kdbx c9r pem crt key br 7z";
/// Encrypting file systems and backup programs give their files names of at least this length.
const CIPHER_NAME_MIN_BYTES: usize = 22;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Importance {
    /// All changes are ignored.
    Cache,
    /// Only its encryption matters, as a sign of an attack.
    Replaceable,
    UserData,
}

impl Importance {
    /// The importance of the subdirectory `name` of a directory with this importance.
    pub(crate) fn of_folder(self, name: &[u8]) -> Self {
        if name.windows(5).any(|part| part.eq_ignore_ascii_case(b"cache")) {
            Importance::Cache
        } else if name.starts_with(b".") || is_among(name, REPLACEABLE_DIRS) {
            self.min(Importance::Replaceable)
        } else {
            self
        }
    }

    pub(crate) fn of_file(self, name: &[u8]) -> Self {
        if is_among(extension(name), "log tmp o pyc class iso") {
            self.min(Importance::Replaceable)
        } else {
            self
        }
    }
}

/// Whether the directory `name` in `parent` is evaluated separately, however small a part of its source it is.
pub(crate) fn is_area(parent: &[u8], name: &[u8]) -> bool {
    match parent {
        b"/" => is_among(name, "etc home srv data"),
        b"/var" => name == b"www",
        b"/home" | b"/var/www" => true,
        _ => is_among(name, "documents pictures photos music videos maildir"),
    }
}

pub(crate) fn is_archive(name: &[u8]) -> bool {
    is_among(extension(name), "tar tgz gz bz2 xz zst zip rar")
}

pub(crate) fn is_document(name: &[u8]) -> bool {
    is_among(extension(name), DOCUMENT_EXTENSIONS)
}

pub(crate) fn is_dump(name: &[u8]) -> bool {
    name.split(|byte| *byte == b'.').skip(1).any(|part| is_among(part, "sql dump pgdump dmp"))
}

pub(crate) fn is_database(name: &[u8]) -> bool {
    is_among(extension(name), "db sqlite sqlite3")
}

pub(crate) fn is_ciphertext(name: &[u8]) -> bool {
    is_among(extension(name), CIPHERTEXT_EXTENSIONS)
        || name.split(|byte| *byte == b'.').any(|part| part.len() >= CIPHER_NAME_MIN_BYTES)
}

fn extension(name: &[u8]) -> &[u8] {
    name.iter().rposition(|byte| *byte == b'.').map_or(&[], |dot| &name[dot + 1..])
}

fn is_among(word: &[u8], words: &str) -> bool {
    words.split(' ').any(|known| word.eq_ignore_ascii_case(known.as_bytes()))
}
