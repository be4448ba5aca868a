//! All registers of a thread, in the layouts of gdb and of core files.

use nix::errno::Errno;
use zerocopy::IntoBytes;

use super::GENERAL_REGISTERS;
use super::registers::{NT_PRFPREG, NT_PRSTATUS, read_set};
use crate::arch::register_sets::write_register_set;

/// The bytes that gdb has of each set. Its `cpsr` has only 32 bits, and it has no padding after `fpsr` and `fpcr`.
const GENERAL_BYTES: usize = 8 * GENERAL_REGISTERS - 4;
const FLOAT_BYTES: usize = 32 * 16 + 8;

/// Returns the XML that tells gdb the order of the registers.
pub(crate) fn description() -> String {
    let register = |name: &str, bits: u32, kind: &str| {
        format!(r#"<reg name="{name}" bitsize="{bits}" type="{kind}"/>"#)
    };

    let mut xml = "<target><architecture>aarch64</architecture><osabi>GNU/Linux</osabi>".to_owned();
    xml += r#"<feature name="org.gnu.gdb.aarch64.core">"#;
    xml.extend((0..31).map(|number| register(&format!("x{number}"), 64, "int")));
    xml += &register("sp", 64, "data_ptr");
    xml += &register("pc", 64, "code_ptr");
    xml += &register("cpsr", 32, "int");

    xml += r#"</feature><feature name="org.gnu.gdb.aarch64.fpu">"#;
    xml.extend((0..32).map(|number| register(&format!("v{number}"), 128, "uint128")));
    xml.extend(["fpsr", "fpcr"].map(|name| register(name, 32, "int")));
    xml + "</feature></target>"
}

pub(crate) struct RegisterFile {
    thread: i32,
    general: [u64; GENERAL_REGISTERS],
    float: [u8; FLOAT_BYTES + 8],
}

impl RegisterFile {
    pub(crate) fn read(thread: i32) -> Option<Self> {
        // While a process exits, its other threads need a moment to reach their last stop.
        let general = (0..1000).find_map(|_| {
            read_set(thread, NT_PRSTATUS)
                .inspect_err(|_| std::thread::yield_now())
                .ok()
        })?;
        let float = read_set(thread, NT_PRFPREG).ok()?;
        Some(Self {
            thread,
            general,
            float,
        })
    }

    /// Returns the general registers as a core file has them.
    pub(crate) fn general(&mut self) -> [u64; GENERAL_REGISTERS] {
        self.general
    }

    /// Returns the other registers as a core file has them.
    pub(crate) fn float_bytes(&self) -> Vec<u8> {
        self.float.to_vec()
    }

    /// Returns all registers in the order of gdb.
    pub(crate) fn gdb_bytes(&mut self) -> Vec<u8> {
        [
            &self.general.as_bytes()[..GENERAL_BYTES],
            &self.float[..FLOAT_BYTES],
        ]
        .concat()
    }

    /// Gives the thread these registers, which are in the order of gdb.
    pub(crate) fn set(mut self, bytes: &[u8]) -> Result<(), Errno> {
        if bytes.len() != GENERAL_BYTES + FLOAT_BYTES {
            return Err(Errno::EINVAL);
        }

        let (general, float) = bytes.split_at(GENERAL_BYTES);
        self.general.as_mut_bytes()[..GENERAL_BYTES].copy_from_slice(general);
        write_register_set(self.thread, NT_PRSTATUS, self.general.as_bytes())?;
        write_register_set(self.thread, NT_PRFPREG, float)
    }
}
