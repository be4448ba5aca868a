#!/usr/bin/env python3
"""Checks that the library still has everything that its releases have promised.

usage: ci/release/api.py [--write] [--json FOLDER]

The API is a set of facts, read from rustdoc's JSON. api.txt has the promised ones:

    struct tribunal_histories::Digest
    field tribunal_histories::Digest.0: u64
    impl tribunal_histories::Digest: Clone | Copy | Debug

The check fails if one of them no longer holds. Hidden and deprecated items count as present. Re-exports and type
aliases are followed across crates, and a type keeps its released name in signatures, so an item may move or be
renamed as long as its old paths lead to it. (cargo-semver-checks reports an item that moved to another crate as
missing.) Not covered: the `columnar` feature, types without a public path, and the auto traits of hidden types.

It also fails if a new documented type could never grow: a struct needs a private field or `#[non_exhaustive]`, and an
enum needs `#[non_exhaustive]`.

At a release, --write adds the facts about documented items: those that a public crate exports without `doc(hidden)`.
It never removes a promise, and writes nothing if the check fails.
"""

import argparse
import json
import os
import subprocess
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

ROOT = Path(__file__).resolve().parents[2]
LISTING = Path(__file__).with_name("api.txt")
# The other crates are internal. Their items count as documented only where one of these re-exports them.
PUBLIC_CRATES = (
    "tribunal",
    "tribunal_checkers",
    "tribunal_exploration",
    "tribunal_histories",
    "tribunal_properties",
    "tribunal_protocols",
)
RUSTDOC_FLAGS = "--cfg madsim --cap-lints allow -Z unstable-options --output-format json --document-hidden-items"
TYPES = ("struct", "enum", "union", "trait", "type_alias")
# Traits that the compiler implements and that stable code cannot name.
UNSTABLE_TRAITS = ("Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin")
AUTO_TRAITS = ("RefUnwindSafe", "Send", "Sync", "Unpin", "UnwindSafe")

Json = dict[str, Any]


@dataclass(eq=False)
class Item:
    """An item of rustdoc's index, with the crate in which its ids are valid."""

    crate: Json
    json: Json

    @property
    def name(self) -> str:
        return str(self.json["name"])

    @property
    def kind(self) -> str:
        return str(next(iter(self.json["inner"])))

    @property
    def inner(self) -> Any:
        return self.json["inner"][self.kind]

    @property
    def is_documented(self) -> bool:
        return not any("doc(hidden)" in str(attr) for attr in self.json["attrs"])

    @property
    def is_exhaustive(self) -> bool:
        return "non_exhaustive" not in self.json["attrs"]

    def children(self, ids: Iterable[int | None]) -> list["Item"]:
        items = self.crate["items"]
        return [items[id] for id in ids if id in items]


def crate_name(crate: Json) -> str:
    return str(crate["items"][crate["root"]].name)


class Library:
    """The crates of the workspace, and every public path of each of their items."""

    def __init__(self, folder: Path, released: set[str]) -> None:
        files = sorted(folder.glob("tribunal*.json"))
        self.crates: list[Json] = [json.loads(file.read_text()) for file in files]
        self.definitions: dict[tuple[str, ...], Item] = {}
        for crate in self.crates:
            index = crate["index"].values()
            crate["items"] = {item["id"]: Item(crate, item) for item in index}
            for id, summary in crate["paths"].items():
                if summary["crate_id"] == 0 and int(id) in crate["items"]:
                    key = (summary["kind"], *summary["path"])
                    self.definitions[key] = crate["items"][int(id)]

        self.paths: dict[Item, list[str]] = defaultdict(list)
        self.foreign: dict[str, str] = {}
        self.documented: set[tuple[Item | None, str]] = set()
        for crate in self.crates:
            self.walk(crate["items"][crate["root"]], crate_name(crate), crate_name(crate) in PUBLIC_CRATES, ())

        released_names = {subject(fact) for fact in released if fact.split(" ")[0] in (*TYPES, "type")}

        def rank(path: str) -> tuple[bool, int, str]:
            return path not in released_names, path.count("::"), path

        # Internal types get no entry. Signatures name them without a path, so they are free to move.
        self.names: dict[Item, str] = {}
        for item, paths in self.paths.items():
            if promised := [path for path in paths if path in released_names or (item, path) in self.documented]:
                self.names[item] = min(promised, key=rank)

    def is_documented(self, item: Item) -> bool:
        return any((item, path) in self.documented for path in self.paths.get(item, []))

    def resolve(self, crate: Json, id: int | None) -> Item | None:
        """Finds the definition of an id, if it is in the workspace."""
        summary = crate["paths"].get(str(id))
        if summary and summary["crate_id"] != 0:
            return self.definitions.get((summary["kind"], *summary["path"]))
        item: Item | None = crate["items"].get(id)
        return item

    def renamed(self, item: Item) -> Item:
        """Follows `type Old<T> = New<T>` to `New`."""
        if item.kind != "type_alias" or "resolved_path" not in item.inner["type"]:
            return item
        path = item.inner["type"]["resolved_path"]
        arguments = (path["args"] or {}).get("angle_bracketed", {}).get("args", [])
        passed = [arg.get("lifetime") or arg.get("type", {}).get("generic") for arg in arguments]
        target = self.resolve(item.crate, path["id"])
        if target and passed == [param["name"] for param in item.inner["generics"]["params"]]:
            return self.renamed(target)
        return item

    def walk(self, item: Item, path: str, documented: bool, parents: tuple[Item, ...]) -> None:
        documented = documented and item.is_documented
        item = self.renamed(item)
        self.paths[item].append(path)
        if documented:
            self.documented.add((item, path))
        if item.kind == "module":
            self.walk_members(item, path, documented, parents)

    def walk_members(self, module: Item, path: str, documented: bool, parents: tuple[Item, ...]) -> None:
        if module in parents:
            return
        parents = (*parents, module)
        for member in module.children(module.inner["items" if module.kind == "module" else "variants"]):
            if member.kind == "impl" or member.json["visibility"] not in ("public", "default"):
                continue
            if member.kind != "use":
                self.walk(member, f"{path}::{member.name}", documented, parents)
                continue

            use = member.inner
            target = self.resolve(member.crate, use["id"])
            shown = documented and member.is_documented
            if target is None:
                self.foreign[f"{path}::{use['name']}"] = foreign_name(member.crate, use["id"])
                if shown:
                    self.documented.add((None, f"{path}::{use['name']}"))
            elif use["is_glob"]:
                self.walk_members(target, path, shown, parents)
            else:
                self.walk(target, f"{path}::{use['name']}", shown, parents)


def foreign_name(crate: Json, id: int | None) -> str:
    """Names an item without its modules, which are often private."""
    path = crate["paths"].get(str(id), {"path": ["?"]})["path"]
    if path[0] in ("alloc", "core", "std"):
        return "::".join(path[1 :: len(path) - 2] if path[-1] in ("Error", "Result", "Write") else path[-1:])
    return str(path[-1] if path[0].startswith("tribunal") else f"{path[0]}::{path[-1]}")


class Printer:
    """Writes the types and signatures of one crate."""

    def __init__(self, library: Library, crate: Json, with_hidden: bool = True) -> None:
        self.library = library
        self.crate = crate
        self.with_hidden = with_hidden
        self.self_type = "Self"
        self.wrote_hidden_type = False

    def includes(self, member: Item) -> bool:
        return self.with_hidden or member.is_documented

    def path(self, path: Json) -> str:
        item = self.library.resolve(self.crate, path["id"])
        item = item and self.library.renamed(item)
        if item and item.kind == "type_alias" and not item.inner["generics"]["params"]:
            return Printer(self.library, item.crate).type(item.inner["type"])
        if item and not self.library.is_documented(item):
            self.wrote_hidden_type = True
        name = self.library.names.get(item) if item else None
        name, arguments = name or foreign_name(self.crate, path["id"]), self.arguments(path["args"])
        if name == "anyhow::Result":  # an alias, which rustdoc does not expand
            has_error = len(path["args"]["angle_bracketed"]["args"]) == 2
            return "result::Result" + (arguments if has_error else f"{arguments[:-1]}, anyhow::Error>")
        return name + arguments

    def arguments(self, arguments: Json | None) -> str:
        if not arguments:
            return ""
        if call := arguments.get("parenthesized"):
            return f"({self.types(call['inputs'])}){self.result(call['output'])}"
        listed = arguments["angle_bracketed"]
        parts = [self.term(arg) for arg in listed["args"] if arg.get("lifetime", "'static") == "'static"]
        for constraint in listed["constraints"]:
            binding = constraint["binding"]
            value = self.term(binding["equality"]) if "equality" in binding else self.bounds(binding["constraint"])
            parts.append(f"{constraint['name']} = {value}")
        return f"<{', '.join(parts)}>" if parts else ""

    def term(self, term: Json) -> str:
        kind, value = next(iter(term.items()))
        if kind == "type":
            return self.type(value)
        return str(value if kind == "lifetime" else value["expr"])

    def types(self, types: Iterable[Json]) -> str:
        return ", ".join(map(self.type, types))

    def result(self, type: Json | None) -> str:
        return f" -> {self.type(type)}" if type else ""

    def type(self, type: Json) -> str:
        kind, value = next(iter(type.items()))
        match kind:
            case "resolved_path":
                return self.path(value)
            case "generic" | "primitive":
                return self.self_type if value == "Self" else str(value)
            case "tuple":
                return f"({self.types(value)})"
            case "slice":
                return f"[{self.type(value)}]"
            case "array":
                return f"[{self.type(value['type'])}; {value['len']}]"
            case "borrowed_ref" | "raw_pointer":
                sign = "&" if kind == "borrowed_ref" else "*"
                lifetime = "'static " if value.get("lifetime") == "'static" else ""
                return f"{sign}{lifetime}{'mut ' if value['is_mutable'] else ''}{self.type(value['type'])}"
            case "impl_trait":
                return f"impl {self.bounds(value)}"
            case "dyn_trait":
                return "dyn " + " + ".join(sorted(self.path(one["trait"]) for one in value["traits"]))
            case "function_pointer":
                return f"fn{self.signature(value['sig'])}"
            case "qualified_path":
                return f"{self.type(value['self_type'])}::{value['name']}"
        raise ValueError(f"rustdoc has a new kind of type: {kind}")

    def bounds(self, bounds: list[Json]) -> str:
        parts = ["'static" for bound in bounds if bound.get("outlives") == "'static"]
        for bound in bounds:
            if trait := bound.get("trait_bound"):
                parts.append(("?" if trait["modifier"] == "maybe" else "") + self.path(trait["trait"]))
        return " + ".join(sorted(parts))

    def generics(self, generics: Json) -> str:
        """Writes the parameters, with their bounds in one form wherever they were written."""
        bounds: dict[str, list[Json]] = {}
        for param in generics["params"]:
            type = param["kind"].get("type", {})
            if "lifetime" not in param["kind"] and not type.get("is_synthetic"):
                bounds[param["name"]] = list(type.get("bounds", []))
        for predicate in generics["where_predicates"]:
            if bound := predicate.get("bound_predicate"):
                bounds.setdefault(self.type(bound["type"]), []).extend(bound["bounds"])
        parts = [f"{name}: {self.bounds(own)}".removesuffix(": ") for name, own in bounds.items()]
        return f"<{', '.join(parts)}>" if parts else ""

    def signature(self, signature: Json, is_async: bool = False) -> str:
        inputs = [("self: " if name == "self" else "") + self.type(type) for name, type in signature["inputs"]]
        result = self.result(signature["output"])
        if is_async:
            # To its callers, an `async fn` is a function that returns a future.
            result = f" -> impl Future<Output = {result.removeprefix(' -> ') or '()'}>"
        return f"({', '.join(inputs)}){result}"

    def facts(self, item: Item, name: str) -> Iterator[str]:
        """Lists what code that uses an item may rely on."""
        if not self.includes(item):
            return
        inner = item.inner
        match item.kind:
            case "function":
                signature = self.signature(inner["sig"], is_async=inner["header"]["is_async"])
                unsafe = " unsafe" if inner["header"]["is_unsafe"] else ""
                yield f"fn {name}{self.generics(inner['generics'])}{signature}{unsafe}"
                if inner["header"]["is_const"]:
                    yield f"const-fn {name}"
            case "constant" | "assoc_const" | "static":
                yield f"const {name}: {self.type(inner['type'])}"
            case "type_alias":
                yield f"type {name}{self.generics(inner['generics'])} = {self.type(inner['type'])}"
            case "assoc_type":
                yield f"type {name}: {self.bounds(inner['bounds'])}".removesuffix(": ")
            case "struct":
                yield f"struct {name}{self.generics(inner['generics'])}"
                yield from self.fields(item, name)
            case "enum":
                yield f"enum {name}{self.generics(inner['generics'])}"
                variants = item.children(inner["variants"])
                if item.is_exhaustive and all(map(self.includes, variants)):
                    yield f"exhaustive {name}: {', '.join(sorted(variant.name for variant in variants))}"
                for variant in variants:
                    yield from self.facts(variant, f"{name}::{variant.name}")
            case "variant":
                if inner["kind"] == "plain" or not item.is_exhaustive:
                    yield f"variant {name}"
                if inner["kind"] != "plain":
                    yield from self.fields(item, name)
            case "trait":
                yield from self.trait(item, name)
            case kind:
                yield f"{kind} {name}"

    def fields(self, item: Item, name: str) -> Iterator[str]:
        shape = item.inner["kind"]
        layout = [] if shape == "unit" else next(iter(shape.values()))
        if isinstance(layout, list):
            fields, has_private = item.children(layout), None in layout
        else:
            fields, has_private = item.children(layout["fields"]), layout["has_stripped_fields"]
        for field in filter(self.includes, fields):
            yield f"field {name}.{field.name}: {self.type(field.inner)}"
        # Users may write a literal, or a pattern without `..`, so one more field breaks them.
        if item.is_exhaustive and not has_private and all(map(self.includes, fields)):
            yield f"literal {name} {{{', '.join(sorted(field.name for field in fields))}}}"

    def trait(self, item: Item, name: str) -> Iterator[str]:
        inner = item.inner
        yield f"trait {name}{self.generics(inner['generics'])}: {self.bounds(inner['bounds'])}".removesuffix(": ")
        if inner["is_dyn_compatible"]:
            yield f"dyn {name}"
        defaults = {"function": "has_body", "assoc_type": "type", "assoc_const": "value"}
        for member in item.children(inner["items"]):
            yield from self.facts(member, f"{name}::{member.name}")
            if not member.inner[defaults[member.kind]]:
                yield f"required {name}::{member.name}"


def public_members(block: Item) -> list[Item]:
    members = block.children(block.inner["items"])
    return [member for member in members if member.json["visibility"] == "public"]


def impl_facts(library: Library, block: Item, with_hidden: bool) -> Iterator[str]:
    def is_private(path: Json) -> bool:
        summary = block.crate["paths"].get(str(path["id"]))
        item = library.resolve(block.crate, path["id"])
        return (not summary or summary["path"][0].startswith("tribunal")) and item not in library.names

    inner, printer = block.inner, Printer(library, block.crate, with_hidden)
    trait, target = inner["trait"], inner["for"].get("resolved_path")
    if inner["is_negative"] or any(path and is_private(path) for path in (trait, target)):
        return
    if inner["blanket_impl"] and not library.resolve(block.crate, trait["id"]):
        return

    printer.self_type = printer.type(inner["for"])
    name = printer.path(trait) if trait else None
    if not with_hidden and (printer.wrote_hidden_type or not block.is_documented):
        return

    if not trait:
        for member in public_members(block):
            yield from printer.facts(member, f"{printer.self_type}::{member.name}")
    elif name not in UNSTABLE_TRAITS:
        yield f"impl {printer.self_type}: {name}"


def assumed_impls(item: Item, name: str) -> list[str]:
    """rustdoc does not compute the auto traits of a type that is marked as hidden, so they are assumed to hold."""
    if item.kind not in ("struct", "enum"):
        return []
    if any(block.inner["is_synthetic"] for block in item.children(item.inner["impls"])):
        return []
    params = [param["name"] for param in item.inner["generics"]["params"] if "lifetime" not in param["kind"]]
    arguments = f"<{', '.join(params)}>" if params else ""
    return [f"impl {name}{arguments}: {trait}" for trait in AUTO_TRAITS]


def facts_of(library: Library, *, with_hidden: bool) -> set[str]:
    """Lists the facts about everything that is exported, or only about the documented items of the public crates."""
    facts = set()
    for path, target in library.foreign.items():
        if with_hidden or (None, path) in library.documented:
            facts.add(f"use {path} = {target}")

    for item, paths in library.paths.items():
        printer = Printer(library, item.crate, with_hidden)
        for path in paths:
            if not with_hidden and (item, path) not in library.documented:
                continue
            # Only the identity of a type matters. A function or a constant may be replaced by an equal one.
            name = library.names.get(item, path) if item.kind in TYPES else path
            facts.update(printer.facts(item, name))
            if path != name:
                facts.add(f"use {path} = {name}")
            if with_hidden:
                facts.update(assumed_impls(item, name))

    for crate in library.crates:
        for item in crate["items"].values():
            if item.kind == "impl":
                facts.update(impl_facts(library, item, with_hidden))
    return facts


def subject(fact: str) -> str:
    """Returns the path that a fact is about."""
    path = fact.split(" ")[1]
    return path.split("(")[0].split("<")[0].rstrip(":")


def write_listing(listing: Path, facts: set[str]) -> None:
    lines, traits = [], defaultdict(list)
    for fact in sorted(facts):
        if fact.startswith("impl "):
            head, trait = fact.split(": ", 1)
            traits[head].append(trait)
        else:
            lines.append(fact)
    lines += [f"{head}: {' | '.join(names)}" for head, names in traits.items()]
    listing.write_text("".join(f"{line}\n" for line in sorted(lines, key=lambda line: (subject(line), line))))


def read_listing(listing: Path) -> set[str]:
    facts: set[str] = set()
    for line in listing.read_text().splitlines():
        if line.startswith("impl "):
            head, traits = line.split(": ", 1)
            facts.update(f"{head}: {trait}" for trait in traits.split(" | "))
        else:
            facts.add(line)
    return facts


def breaks(released: set[str], current: set[str]) -> list[str]:
    """Describes each released fact that no longer holds, and each member that implementors would have to add."""
    # A function that accepts any range also accepts a `Range`.
    current = current | {fact.replace("impl RangeBounds<u64>", "Range<u64>") for fact in current}
    added = defaultdict(list)
    for fact in current - released:
        added[fact.split(" ")[0], subject(fact)].append(fact)

    found = []
    for fact in sorted(released - current, key=subject):
        kind = fact.split(" ")[0]
        if kind != "required":
            instead = [] if kind == "impl" else added[kind, subject(fact)]
            found.append("\n".join([f"- {fact}", *(f"+ {new}" for new in instead)]))

    traits = {subject(fact) for fact in released if fact.startswith("trait ")}
    for fact in sorted(current - released):
        if fact.startswith("required ") and subject(fact).rpartition("::")[0] in traits:
            found.append(f"+ {fact}")
    return found


def new_exhaustive_types(library: Library, released: set[str]) -> list[str]:
    """Describes each documented type that no release has, and to which a field or a variant could not be added."""
    known = {subject(fact) for fact in released if fact.startswith(("struct ", "enum "))}
    found = []
    for item, name in library.names.items():
        if item.kind not in ("struct", "enum") or name in known or not library.is_documented(item):
            continue
        facts = Printer(library, item.crate).facts(item, name)
        if any(fact.startswith((f"literal {name} ", f"exhaustive {name}: ")) for fact in facts):
            alternative = " or a private field" if item.kind == "struct" else ""
            found.append(f"new {item.kind} {name} needs #[non_exhaustive]{alternative}")
    return sorted(found)


def run_rustdoc() -> Path:
    folder = ROOT / os.environ.get("CARGO_TARGET_DIR", "target") / "doc"
    folder.mkdir(parents=True, exist_ok=True)
    for stale in folder.glob("*.json"):
        stale.unlink()

    # `cargo doc` would check all crates again. For doctests, cargo gives rustdoc the libraries of the test build instead.
    # JSON output is unstable, and cargo would compile the dependencies again if it saw RUSTC_BOOTSTRAP.
    wrapper = folder.with_name("rustdoc-json")
    wrapper.write_text(f"""#!/bin/sh
for argument; do
    shift
    [ "$argument" = --test ] || set -- "$@" "$argument"
done
RUSTC_BOOTSTRAP=1 exec rustdoc {RUSTDOC_FLAGS} --out-dir "$(dirname "$0")/doc" "$@"
""")
    wrapper.chmod(0o755)
    excluded = ["--exclude", "tribunal-test-needs", "--exclude", "tribunal-workspace-hack"]
    command = ["cargo", "test", "--quiet", "--workspace", *excluded, "--doc"]
    subprocess.run(command, cwd=ROOT, env={**os.environ, "RUSTDOC": str(wrapper)}, check=True)
    return folder


def check(listing: Path, folder: Path, *, write: bool) -> list[str]:
    """Returns the broken promises and the new exhaustive types. If there are none, `write` adds the documented API."""
    released = read_listing(listing)
    library = Library(folder, released)
    found = breaks(released, facts_of(library, with_hidden=True)) + new_exhaustive_types(library, released)
    if write and not found:
        write_listing(listing, released | facts_of(library, with_hidden=False))
    return found


def main() -> int:
    parser = argparse.ArgumentParser(description="Checks the public API against the promises of its releases.")
    parser.add_argument("--write", action="store_true", help="add the documented API to the promises")
    parser.add_argument("--json", type=Path, metavar="FOLDER", help="read rustdoc's JSON from this folder")
    args = parser.parse_args()

    found = check(LISTING, args.json or run_rustdoc(), write=args.write)
    print(*found, f"{len(found)} errors in the public API", sep="\n")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
