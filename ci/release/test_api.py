#!/usr/bin/env python3
"""Tests api.py on two tiny crates, one public and one internal."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

import api

ENGINE = """
#[non_exhaustive] pub struct Shared;
pub struct Secret;
pub fn secret() {}
impl From<Secret> for Shared { fn from(_: Secret) -> Self { Self } }
"""

TRIBUNAL = """
pub use tribunal_engine::Shared;
#[doc(hidden)] pub use tribunal_engine::Secret;
#[doc(hidden)] pub fn old() {}
#[doc(hidden)] pub mod secrets { pub fn inner() {} }
pub enum Mode { Fast, #[doc(hidden)] Secret }
pub struct Options { pub seed: u64, #[doc(hidden)] pub secret: u8 }
impl Options {
    pub fn run() {}
    #[doc(hidden)] pub fn secret() {}
}
"""


class Promises(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.listing = self.folder / "api.txt"
        self.listing.write_text("fn tribunal::old()\nenum tribunal::Mode\nstruct tribunal::Options\n")
        self.assertEqual(self.release(ENGINE, TRIBUNAL), [])

    def release(self, engine: str, tribunal: str) -> list[str]:
        """Does what `api.py --write` does, for crates with this code."""
        rustdoc = ["rustdoc", *api.RUSTDOC_FLAGS.split()]
        for name, code, command in [
            ("tribunal_engine", engine, ["rustc", "--emit=metadata"]),
            ("tribunal_engine", engine, rustdoc),
            ("tribunal", tribunal, [*rustdoc, "--extern=tribunal_engine", f"-L{self.folder}"]),
        ]:
            flags = ["--edition=2024", "--crate-type=lib", f"--crate-name={name}", f"--out-dir={self.folder}", "-"]
            env = {**os.environ, "RUSTC_BOOTSTRAP": "1"}
            subprocess.run([*command, *flags], input=f"#![no_std]\n{code}", text=True, cwd=api.ROOT, env=env, check=True)
        return api.check(self.listing, self.folder, write=True)

    def test_write_keeps_old_promises_and_adds_only_documented_items(self) -> None:
        expected = {
            "fn tribunal::old()",
            "fn tribunal::Options::run()",
            "field tribunal::Options.seed: u64",
            "variant tribunal::Mode::Fast",
            "impl tribunal::Shared: Send",
        }
        self.assertLessEqual(expected, api.read_listing(self.listing))
        self.assertNotRegex(self.listing.read_text(), "[Ss]ecret|tribunal_engine")

    def test_internal_items_may_change(self) -> None:
        engine, tribunal = (code.replace("Secret", "Other").replace("secret", "other") for code in (ENGINE, TRIBUNAL))
        self.assertEqual(self.release(engine, tribunal), [])

    def test_a_broken_promise_is_reported_and_nothing_is_written(self) -> None:
        before = self.listing.read_text()
        found = self.release(ENGINE, TRIBUNAL.replace("old()", "new()").replace("run()", "start()"))
        self.assertEqual(found, ["- fn tribunal::Options::run()", "- fn tribunal::old()"])
        self.assertEqual(self.listing.read_text(), before)

    def test_a_new_exhaustive_type_is_refused(self) -> None:
        before = self.listing.read_text()
        code = """
        pub struct Fields { pub a: u8 }
        pub struct HiddenField { pub a: u8, #[doc(hidden)] pub b: u8 }
        pub struct Tuple<T>(pub T);
        pub struct Unit;
        pub enum Choice { A }
        pub use tribunal_engine::Secret as Exported;
        """
        expected = ["new enum tribunal::Choice needs #[non_exhaustive]"] + [
            f"new struct tribunal::{name} needs #[non_exhaustive] or a private field"
            for name in ("Exported", "Fields", "HiddenField", "Tuple", "Unit")
        ]
        self.assertEqual(self.release(ENGINE, TRIBUNAL + code), expected)
        self.assertEqual(self.listing.read_text(), before)

    def test_a_new_type_that_can_grow_or_is_hidden_is_accepted(self) -> None:
        code = """
        pub struct Private { pub a: u8, b: u8 }
        pub struct Tuple(pub u8, u8);
        #[non_exhaustive] pub struct Open { pub a: u8 }
        #[non_exhaustive] pub enum Choice { A(u8) }
        #[doc(hidden)] pub enum Hidden { A }
        """
        self.assertEqual(self.release(ENGINE, TRIBUNAL + code), [])

    def test_a_renamed_type_is_not_new(self) -> None:
        code = TRIBUNAL.replace("Mode", "Gear") + "pub type Mode = Gear;"
        self.assertEqual(self.release(ENGINE, code), [])


if __name__ == "__main__":
    unittest.main()
