//! Finds the variable or field that a name is easily confused with: the next one of the same declared type.
//!
//! With `struct State { commit: Index, applied: Index }`, `self.commit` may become `self.applied`. In
//! `fn on_append(previous: Index, commit: Index)`, `previous` may become `commit`. Types are compared by name, so some
//! replacements do not compile.

use std::collections::BTreeMap;

use syn::Expr;
use syn::visit::{self, Visit};

/// The `Copy` types whose values are replaced.
const SCALARS: [&str; 21] = [
    "bool",
    "i64",
    "u16",
    "u32",
    "u64",
    "usize",
    "Account",
    "Ballot",
    "ClientId",
    "Epoch",
    "Index",
    "Key",
    "NodeId",
    "NodeSet",
    "Place",
    "Slot",
    "Stamp",
    "Term",
    "TransactionId",
    "ViewNumber",
    "Zxid",
];

/// The scalars that are integers.
const INTEGERS: [&str; 11] = [
    "i64",
    "u16",
    "u32",
    "u64",
    "usize",
    "Ballot",
    "Epoch",
    "Index",
    "Slot",
    "Term",
    "ViewNumber",
];

/// A name and its type.
type Declaration = (String, &'static str);

/// The scalar fields of a protocol's structs and variants, and the scalar results of its methods.
#[derive(Default)]
pub(crate) struct Fields {
    types: BTreeMap<String, &'static str>,
    siblings: BTreeMap<String, String>,
    results: BTreeMap<String, &'static str>,
}

impl Fields {
    /// Returns the next field of the same type in the same struct.
    pub(crate) fn sibling(&self, name: &str) -> Option<&str> {
        self.siblings.get(name).map(String::as_str)
    }
}

impl<'ast> Visit<'ast> for Fields {
    fn visit_signature(&mut self, signature: &'ast syn::Signature) {
        if let syn::ReturnType::Type(_, result) = &signature.output
            && let Some(ty) = scalar(result)
        {
            self.results.insert(signature.ident.to_string(), ty);
        }
    }

    fn visit_fields_named(&mut self, fields: &'ast syn::FieldsNamed) {
        let declared: Vec<Declaration> = fields
            .named
            .iter()
            .filter_map(|field| Some((field.ident.as_ref()?.to_string(), scalar(&field.ty)?)))
            .collect();

        for (name, ty) in &declared {
            self.types.entry(name.clone()).or_insert(ty);
            if let Some(sibling) = next_of_same_type(&declared, name) {
                self.siblings
                    .entry(name.clone())
                    .or_insert_with(|| sibling.to_owned());
            }
        }
    }
}

/// The scalar parameters and variables of a function. A variable is taken to have the type of the field with its name.
#[derive(Default)]
pub(crate) struct Variables(Vec<Declaration>);

impl Variables {
    pub(crate) fn of(signature: &syn::Signature, body: &syn::Block, fields: &Fields) -> Self {
        let mut collector = Collector {
            fields,
            declared: Vec::new(),
        };
        collector.visit_signature(signature);
        collector.visit_block(body);
        Self(collector.declared)
    }

    /// Returns whether an expression is a variable, a field or a method's result of an integer type.
    pub(crate) fn is_integer(&self, expression: &Expr, fields: &Fields) -> bool {
        let ty = match expression {
            Expr::Path(path) => {
                let mut declared = self.0.iter();
                let variable = declared.find(|(name, _)| path.path.is_ident(name));
                variable.map(|(_, ty)| ty)
            }
            Expr::Field(syn::ExprField {
                member: syn::Member::Named(name),
                ..
            }) => fields.types.get(&name.to_string()),
            Expr::MethodCall(call) => fields.results.get(&call.method.to_string()),
            Expr::Unary(unary) if matches!(unary.op, syn::UnOp::Deref(_)) => {
                return self.is_integer(&unary.expr, fields);
            }
            _ => None,
        };
        ty.is_some_and(|ty| INTEGERS.contains(ty))
    }

    /// Returns the next variable of the same type.
    pub(crate) fn sibling(&self, name: &str) -> Option<&str> {
        next_of_same_type(&self.0, name)
    }
}

struct Collector<'a> {
    fields: &'a Fields,
    declared: Vec<Declaration>,
}

impl Collector<'_> {
    fn declare(&mut self, name: String, ty: Option<&'static str>) {
        if let Some(ty) = ty
            && self.declared.iter().all(|(known, _)| *known != name)
        {
            self.declared.push((name, ty));
        }
    }
}

impl<'ast> Visit<'ast> for Collector<'_> {
    fn visit_pat_type(&mut self, typed: &'ast syn::PatType) {
        if let syn::Pat::Ident(binding) = &*typed.pat {
            return self.declare(binding.ident.to_string(), scalar(&typed.ty));
        }
        visit::visit_pat_type(self, typed);
    }

    fn visit_pat_ident(&mut self, binding: &'ast syn::PatIdent) {
        let name = binding.ident.to_string();
        let ty = self.fields.types.get(&name).copied();
        self.declare(name, ty);
    }
}

fn scalar(ty: &syn::Type) -> Option<&'static str> {
    let syn::Type::Path(ty) = ty else { return None };
    SCALARS.into_iter().find(|name| ty.path.is_ident(name))
}

/// Searches the declarations after `name`, and then those before it.
fn next_of_same_type<'a>(declared: &'a [Declaration], name: &str) -> Option<&'a str> {
    let position = declared.iter().position(|(known, _)| known == name)?;
    let mut others = declared[position + 1..].iter().chain(&declared[..position]);
    others
        .find(|(_, ty)| *ty == declared[position].1)
        .map(|(other, _)| other.as_str())
}
