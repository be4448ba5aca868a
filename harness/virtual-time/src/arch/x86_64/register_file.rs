//! All registers of a thread, in the layouts of gdb and of core files.

use std::fmt::Write;

use nix::errno::Errno;
use nix::libc::{user_fpregs_struct, user_regs_struct};
use nix::sys::ptrace::{self, regset::NT_PRFPREG};
use nix::unistd::Pid;
use zerocopy::IntoBytes;

/// The general registers in the order of Linux.
const LINUX: &str = "r15 r14 r13 r12 rbp rbx r11 r10 r9 r8 rax rcx rdx rsi rdi orig_rax rip cs eflags rsp ss fs_base \
                     gs_base ds es fs gs";

/// The registers in the order of gdb: its name for their feature, their names, their bytes, and their type.
const GDB: [(&str, &str, usize, &str); 11] = [
    ("core", "rax rbx rcx rdx rsi rdi", 8, "int64"),
    ("core", "rbp rsp", 8, "data_ptr"),
    ("core", "r8 r9 r10 r11 r12 r13 r14 r15", 8, "int64"),
    ("core", "rip", 8, "code_ptr"),
    ("core", "eflags cs ss ds es fs gs", 4, "int32"),
    ("core", "st0 st1 st2 st3 st4 st5 st6 st7", 10, "i387_ext"),
    (
        "core",
        "fctrl fstat ftag fiseg fioff foseg fooff fop",
        4,
        "int",
    ),
    (
        "sse",
        "xmm0 xmm1 xmm2 xmm3 xmm4 xmm5 xmm6 xmm7 xmm8 xmm9 xmm10 xmm11 xmm12 xmm13 xmm14 xmm15",
        16,
        "vec128",
    ),
    ("sse", "mxcsr", 4, "int"),
    ("linux", "orig_rax", 8, "int"),
    ("segments", "fs_base gs_base", 8, "int"),
];

const VECTOR_TYPE: &str = concat!(
    r#"<vector id="v4f" type="ieee_single" count="4"/><vector id="v2d" type="ieee_double" count="2"/>"#,
    r#"<vector id="v16i8" type="int8" count="16"/><vector id="v2i64" type="int64" count="2"/>"#,
    r#"<union id="vec128"><field name="v4_float" type="v4f"/><field name="v2_double" type="v2d"/>"#,
    r#"<field name="v16_int8" type="v16i8"/><field name="v2_int64" type="v2i64"/></union>"#,
);

/// The offsets of the x87 and the vector registers in the format of `fxsave`.
const STACK_AT: usize = 32;
const VECTORS_AT: usize = 160;

/// Returns the XML that tells gdb the order of the registers.
pub(crate) fn description() -> String {
    let mut xml =
        "<target><architecture>i386:x86-64</architecture><osabi>GNU/Linux</osabi>".to_owned();
    for rows in GDB.chunk_by(|one, next| one.0 == next.0) {
        let feature = rows[0].0;
        let types = if feature == "sse" { VECTOR_TYPE } else { "" };
        let _ = write!(xml, r#"<feature name="org.gnu.gdb.i386.{feature}">{types}"#);
        for (_, names, bytes, kind) in rows {
            for name in names.split(' ') {
                let bits = 8 * bytes;
                let _ = write!(
                    xml,
                    r#"<reg name="{name}" bitsize="{bits}" type="{kind}"/>"#
                );
            }
        }
        xml += "</feature>";
    }
    xml + "</target>"
}

/// Returns the name and the bytes of each register, in the order of gdb.
fn in_gdb_order() -> impl Iterator<Item = (&'static str, usize)> {
    GDB.iter()
        .flat_map(|(_, names, bytes, _)| names.split(' ').map(|name| (name, *bytes)))
}

fn general_index(name: &str) -> Option<usize> {
    LINUX.split(' ').position(|other| other == name)
}

/// Returns the number of a register such as `xmm3`, if its name has this prefix.
fn numbered(name: &str, prefix: &str) -> Option<usize> {
    name.strip_prefix(prefix)?.parse().ok()
}

pub(crate) struct RegisterFile {
    thread: Pid,
    general: user_regs_struct,
    float: user_fpregs_struct,
}

impl RegisterFile {
    pub(crate) fn read(thread: i32) -> Option<Self> {
        let thread = Pid::from_raw(thread);
        // While a process exits, its other threads need a moment to reach their last stop.
        let general = (0..1000).find_map(|_| {
            let general = ptrace::getregs(thread).ok();
            general.or_else(|| {
                std::thread::yield_now();
                None
            })
        })?;
        Some(Self {
            thread,
            general,
            float: ptrace::getregset::<NT_PRFPREG>(thread).ok()?,
        })
    }

    /// Returns the general registers in the order of [`LINUX`].
    #[rustfmt::skip]
    fn fields(&mut self) -> [&mut u64; 27] {
        let it = &mut self.general;
        [
            &mut it.r15, &mut it.r14, &mut it.r13, &mut it.r12, &mut it.rbp, &mut it.rbx, &mut it.r11, &mut it.r10,
            &mut it.r9, &mut it.r8, &mut it.rax, &mut it.rcx, &mut it.rdx, &mut it.rsi, &mut it.rdi, &mut it.orig_rax,
            &mut it.rip, &mut it.cs, &mut it.eflags, &mut it.rsp, &mut it.ss, &mut it.fs_base, &mut it.gs_base,
            &mut it.ds, &mut it.es, &mut it.fs, &mut it.gs,
        ]
    }

    /// Returns the general registers as a core file has them.
    pub(crate) fn general(&mut self) -> [u64; 27] {
        self.fields().map(|field| *field)
    }

    /// Returns the other registers in the format of `fxsave`, which is that of a core file.
    pub(crate) fn float_bytes(&self) -> Vec<u8> {
        let it = &self.float;
        let mut bytes = [it.cwd, it.swd, it.ftw, it.fop]
            .map(u16::to_le_bytes)
            .concat();
        bytes.extend([it.rip, it.rdp].map(u64::to_le_bytes).concat());
        for word in [&[it.mxcsr, it.mxcr_mask][..], &it.st_space, &it.xmm_space].concat() {
            bytes.extend(word.to_le_bytes());
        }
        bytes.resize(512, 0);
        bytes
    }

    /// Returns all registers in the order of gdb.
    pub(crate) fn gdb_bytes(&mut self) -> Vec<u8> {
        let (general, saved, float) = (self.general(), self.float_bytes(), self.float);
        // `fxsave` has one bit for each x87 register, and gdb has two, which are set if it is empty.
        let empty = (0..8).filter(|index| float.ftw & 1 << index == 0);
        let tags = empty.fold(0, |tags, index| tags | 3 << (2 * index));

        let mut bytes = Vec::new();
        for (name, size) in in_gdb_order() {
            let control = u64::to_le_bytes(match name {
                "fctrl" => float.cwd.into(),
                "fstat" => float.swd.into(),
                "ftag" => tags,
                "fiseg" => float.rip >> 32,
                "fioff" => float.rip,
                "foseg" => float.rdp >> 32,
                "fooff" => float.rdp,
                "fop" => float.fop.into(),
                _ => float.mxcsr.into(),
            });
            let source = match (
                general_index(name),
                numbered(name, "st"),
                numbered(name, "xmm"),
            ) {
                (Some(index), ..) => general[index].as_bytes(),
                (_, Some(index), _) => &saved[STACK_AT + 16 * index..],
                (.., Some(index)) => &saved[VECTORS_AT + 16 * index..],
                _ => &control,
            };
            bytes.extend(&source[..size]);
        }
        bytes
    }

    /// Gives the thread the general and the vector registers among these, which are in the order of gdb.
    pub(crate) fn set(mut self, mut bytes: &[u8]) -> Result<(), Errno> {
        for (name, size) in in_gdb_order() {
            let value = bytes.split_off(..size).ok_or(Errno::EINVAL)?;
            if let Some(index) = general_index(name) {
                let mut word = [0; 8];
                word[..size].copy_from_slice(value);
                *self.fields()[index] = u64::from_le_bytes(word);
            } else if let Some(index) = numbered(name, "xmm") {
                let words = self.float.xmm_space[4 * index..].iter_mut();
                for (word, part) in words.zip(value.as_chunks().0) {
                    *word = u32::from_le_bytes(*part);
                }
            }
        }
        ptrace::setregs(self.thread, self.general)?;
        ptrace::setregset::<NT_PRFPREG>(self.thread, self.float)
    }
}
