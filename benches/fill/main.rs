//! Fills a new repository for `large.py`, much faster than backups would.

mod generate;

use std::path::Path;

use generate::{Failure, Shape};

fn main() -> Result<(), Failure> {
    let words: Vec<String> = std::env::args().skip(1).filter(|word| word != "--bench").collect();
    let [work, hosts, nights, chunks] = &words[..] else {
        return Err(
            "usage: fill DIRECTORY HOSTS NIGHTS CHUNKS, where the directory has `repo` and `identity`".into(),
        );
    };
    generate::fill(
        Path::new(work),
        Shape { hosts: hosts.parse()?, nights: nights.parse()?, chunks: chunks.parse()? },
    )
}
