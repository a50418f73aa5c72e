//! Installs the programs that tests start, which a minimal system lacks.

use std::fs::File;

use anyhow::Result;

use crate::install;

/// Each program, with its Debian package.
const TOOLS: &[(&str, &str)] = &[("openssl", "openssl"), ("ip", "iproute2")];

/// The further programs that tests of mounts need.
const MOUNT_TOOLS: &[(&str, &str)] = &[("fusermount3", "fuse3"), ("python3", "python3")];

pub fn install() -> Result<()> {
    let mut tools = TOOLS.to_vec();
    if File::options().read(true).write(true).open("/dev/fuse").is_ok() {
        tools.extend(MOUNT_TOOLS);
    }
    for (program, package) in tools {
        install::required(program, package)?;
    }
    Ok(())
}
