//! A client of GFS that writes a file and a record within a trace.

use std::io::{self, Write};

use gfs_client::{Client, Config, CreateOptions};

fn main() -> io::Result<()> {
    let parent = b"00-0123456789abcdef0123456789abcdef-0123456789abcdef-01";
    spans::inside(spans::Context::parse(parent), report)
}

fn report() -> io::Result<()> {
    let user = Some("reports".to_string());
    let client = Client::new(Config { user, ..Config::new(["127.0.0.1:9870"]) })?;

    let mut writer = client.create("/reports/monday", CreateOptions::default())?;
    writer.write_all(b"All is well.\n")?;
    writer.close()?;
    io::copy(&mut client.open("/reports/monday", ..)?, &mut io::stdout())?;

    client.create("/reports/log", CreateOptions::default())?.close()?;
    client.record_writer("/reports/log")?.append(b"Monday is done.")?;
    for record in client.records("/reports/log")? {
        println!("{:?}", record?.content);
    }
    Ok(())
}
