//! Finds what can be changed in a source file.
//!
//! | in the source | changes |
//! |---|---|
//! | `a < b` | `a <= b`; likewise the other comparisons |
//! | `if ready {` | always, and never |
//! | `a && b`, `a \|\| b` | without `a`, and without `b` |
//! | `last + 1` | `last + 0 * 1` |
//! | `a.min(b)` | `a.max(b)`, and the other way round |
//! | `None if known => …` | always, and never |
//! | `self.votes.clear();` | nothing; likewise assignments and other calls |
//!
//! A second kind of changes replaces values, and leaves the control flow as it is:
//!
//! | in the source | changes |
//! |---|---|
//! | `0`, `true`, `Some(x)` | `1`, `false`, `None` |
//! | `cx.durable()` | `cx.synced()`, and the other way round; likewise the other pairs in `TWINS` |
//!
//! A third kind replaces a relation, a predicate or an operand. Some of these changes do not compile.
//!
//! | in the source | changes |
//! |---|---|
//! | `a == b`, `a != b` | `a <= b` and `a >= b`; `a < b` and `a > b` |
//! | `a < b`, `a <= b` | `a != b`; `a == b`; likewise `>` and `>=` |
//! | `.filter(\|node\| …)` | always, and never; likewise the other methods in `PREDICATES` |
//! | `self.commit`, `previous` | another field or variable of the same type |
//!
//! A fourth kind is in [`slips`]. What a planted bug does, behind `cx.has(…)`, stays as it is.

use std::ops::Range;

use proc_macro2::Span;
use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{BinOp, Expr, ExprBinary, Stmt, UnOp};

use crate::slips::{self, Variants};
use crate::variables::{Fields, Variables};

/// Methods that are easily confused, with their number of arguments.
const TWINS: [(&str, &str, usize); 6] = [
    ("durable", "synced", 0),
    ("is_some", "is_none", 0),
    ("min", "max", 0),
    ("any", "all", 1),
    ("and", "or", 1),
    ("is_some_and", "is_none_or", 1),
];

/// Methods that take a predicate.
const PREDICATES: [&str; 10] = [
    "all",
    "any",
    "filter",
    "find",
    "is_none_or",
    "is_some_and",
    "position",
    "retain",
    "skip_while",
    "take_while",
];

#[derive(Clone, Copy)]
pub(crate) enum Kind {
    ControlFlow,
    Value,
    Operand,
    Slip,
}

/// A change of one place.
#[derive(Clone)]
pub(crate) struct Change {
    pub(crate) number: u32,
    pub(crate) line: usize,
    pub(crate) function: String,
    /// What is changed, for people.
    pub(crate) what: String,
    /// The bytes that are replaced.
    pub(crate) place: Range<usize>,
    /// The expression that takes their place, or none if a statement is left out.
    pub(crate) instead: Option<String>,
    pub(crate) kind: Kind,
    /// True if the place is a field in shorthand, like `term` in `Vote { term }`.
    pub(crate) is_shorthand: bool,
}

/// Returns all changes of a source file, numbered from `next` on.
pub(crate) fn of(
    source: &str,
    fields: &Fields,
    variants: &Variants,
    next: &mut u32,
) -> syn::Result<Vec<Change>> {
    let file = syn::parse_file(source)?;
    let mut finder = Finder {
        source,
        fields,
        variants,
        next,
        function: String::new(),
        variables: Variables::default(),
        changes: Vec::new(),
    };
    finder.visit_file(&file);
    Ok(finder.changes)
}

struct Finder<'a> {
    source: &'a str,
    fields: &'a Fields,
    variants: &'a Variants,
    next: &'a mut u32,
    /// The function around the current place.
    function: String,
    variables: Variables,
    changes: Vec<Change>,
}

impl<'ast> Visit<'ast> for Finder<'_> {
    fn visit_item_fn(&mut self, item: &'ast syn::ItemFn) {
        self.enter(&item.sig, &item.block);
    }

    fn visit_impl_item_fn(&mut self, item: &'ast syn::ImplItemFn) {
        self.enter(&item.sig, &item.block);
    }

    /// Skips texts: what nodes do does not depend on them.
    fn visit_item_impl(&mut self, item: &'ast syn::ItemImpl) {
        let of = item
            .trait_
            .as_ref()
            .and_then(|(path, _)| path.segments.last());
        let is_text = of.is_some_and(|of| {
            ["Display", "Debug", "FromStr", "Serialize", "Hash"].contains(&&*of.ident.to_string())
        });
        if !is_text {
            visit::visit_item_impl(self, item);
        }
    }

    fn visit_item_mod(&mut self, item: &'ast syn::ItemMod) {
        if item.ident != "tests" {
            visit::visit_item_mod(self, item);
        }
    }

    fn visit_item_const(&mut self, _: &'ast syn::ItemConst) {}

    fn visit_item_static(&mut self, _: &'ast syn::ItemStatic) {}

    fn visit_pat(&mut self, _: &'ast syn::Pat) {}

    fn visit_type(&mut self, _: &'ast syn::Type) {}

    fn visit_expr(&mut self, expression: &'ast Expr) {
        if let Some(instead) = self.other_value(expression) {
            self.replace_as(Kind::Value, expression.span(), instead);
        }
        for operand in operands_of(expression) {
            if let Some(instead) = self.other_operand(operand) {
                self.replace_as(Kind::Operand, operand.span(), instead);
            }
        }
        self.relation(expression);
        self.predicate(expression);
        self.slips(expression);

        visit::visit_expr(self, expression);
    }

    fn visit_expr_assign(&mut self, assignment: &'ast syn::ExprAssign) {
        // A tuple on the left is a pattern.
        if !matches!(*assignment.left, Expr::Tuple(_)) {
            self.visit_expr(&assignment.left);
        }
        self.visit_expr(&assignment.right);
    }

    fn visit_local_init(&mut self, init: &'ast syn::LocalInit) {
        self.off_by_one(&init.expr);
        visit::visit_local_init(self, init);
    }

    fn visit_field_value(&mut self, field: &'ast syn::FieldValue) {
        if field.colon_token.is_some() {
            self.off_by_one(&field.expr);
            self.visit_expr(&field.expr);
        } else if let Some(change) = self.off_by_one(&field.expr) {
            change.is_shorthand = true;
        }
    }

    fn visit_expr_if(&mut self, branch: &'ast syn::ExprIf) {
        self.condition(&branch.cond);
        // The first branch may be a planted bug.
        if !self.plants(&branch.cond) {
            self.visit_block(&branch.then_branch);
        }
        if let Some((_, other)) = &branch.else_branch {
            self.visit_expr(other);
        }
    }

    fn visit_arm(&mut self, arm: &'ast syn::Arm) {
        if let syn::Pat::Guard(guarded) = &arm.pat {
            self.condition(&guarded.guard);
        }
        self.visit_expr(&arm.body);
    }

    fn visit_expr_binary(&mut self, binary: &'ast ExprBinary) {
        if matches!(binary.op, BinOp::And(_) | BinOp::Or(_)) {
            return self.operands(binary);
        }

        let other = match binary.op {
            BinOp::Lt(_) => "<=",
            BinOp::Le(_) => "<",
            BinOp::Gt(_) => ">=",
            BinOp::Ge(_) => ">",
            BinOp::Eq(_) => "!=",
            BinOp::Ne(_) => "==",
            BinOp::Add(_) if is_one(&binary.right) => "+ 0 *",
            BinOp::Sub(_) if is_one(&binary.right) => "- 0 *",
            _ => return visit::visit_expr_binary(self, binary),
        };
        let (left, right) = (
            self.text(binary.left.span()),
            self.text(binary.right.span()),
        );
        self.replace(binary.span(), format!("{left} {other} {right}"));
        visit::visit_expr_binary(self, binary);
    }

    fn visit_expr_method_call(&mut self, call: &'ast syn::ExprMethodCall) {
        let other = match &*call.method.to_string() {
            "min" if call.args.len() == 1 => "max",
            "max" if call.args.len() == 1 => "min",
            _ => return visit::visit_expr_method_call(self, call),
        };
        let (receiver, argument) = (call.receiver.span(), call.args.span());
        let instead = format!("{}.{other}({})", self.text(receiver), self.text(argument));
        self.replace(call.span(), instead);
        visit::visit_expr_method_call(self, call);
    }

    fn visit_stmt(&mut self, statement: &'ast Stmt) {
        if matches!(statement, Stmt::Expr(Expr::MethodCall(call), _) if call.method == "assert") {
            return;
        }

        if let Stmt::Expr(Expr::MethodCall(_) | Expr::Assign(_), Some(_)) = statement {
            self.leave_out(statement.span());
        }
        if let Stmt::Expr(Expr::Binary(changed), Some(_)) = statement {
            self.leave_out(statement.span());
            return self.visit_expr(&changed.right);
        }
        visit::visit_stmt(self, statement);
    }
}

impl Finder<'_> {
    fn text(&self, span: Span) -> &str {
        &self.source[span.byte_range()]
    }

    fn enter(&mut self, signature: &syn::Signature, body: &syn::Block) {
        if signature.constness.is_none() {
            self.function = signature.ident.to_string();
            self.variables = Variables::of(signature, body, self.fields);
            visit::visit_block(self, body);
        }
    }

    fn slips(&mut self, expression: &Expr) {
        for value in slips::passed_values(expression) {
            self.off_by_one(value);
        }

        let unadjusted = slips::unadjusted(expression, self.source).into_iter();
        for instead in unadjusted
            .map(str::to_owned)
            .chain(self.variants.next(expression))
        {
            self.replace_as(Kind::Slip, expression.span(), instead);
        }
    }

    /// Adds a change if the value is an integer, and returns it.
    fn off_by_one(&mut self, value: &Expr) -> Option<&mut Change> {
        if !self.variables.is_integer(value, self.fields) {
            return None;
        }

        let instead = slips::off_by_one(&self.function, self.text(value.span()));
        self.replace_as(Kind::Slip, value.span(), instead);
        self.changes.last_mut()
    }

    /// Returns another variable or field of the same type.
    fn other_operand(&self, operand: &Expr) -> Option<String> {
        match operand {
            Expr::Path(_) => self
                .variables
                .sibling(self.text(operand.span()))
                .map(str::to_owned),
            Expr::Field(field) => {
                let sibling = self.fields.sibling(self.text(field.member.span()))?;
                Some(format!("{}.{sibling}", self.text(field.base.span())))
            }
            _ => None,
        }
    }

    /// Replaces a comparison by those that differ from it in only one of the cases less, equal and greater.
    fn relation(&mut self, expression: &Expr) {
        let Expr::Binary(binary) = expression else {
            return;
        };
        let others: &[&str] = match binary.op {
            BinOp::Eq(_) => &["<=", ">="],
            BinOp::Ne(_) => &["<", ">"],
            BinOp::Lt(_) | BinOp::Gt(_) => &["!="],
            BinOp::Le(_) | BinOp::Ge(_) => &["=="],
            _ => return,
        };

        for other in others {
            let instead = format!(
                "{} {other} {}",
                self.text(binary.left.span()),
                self.text(binary.right.span())
            );
            self.replace_as(Kind::Operand, binary.span(), instead);
        }
    }

    /// Makes the predicate of a call constant. The operands of `&&` and `||` have changes of their own.
    fn predicate(&mut self, expression: &Expr) {
        if let Expr::MethodCall(call) = expression
            && PREDICATES.iter().any(|name| call.method == name)
            && let Some(Expr::Closure(closure)) = call.args.first()
            && !matches!(
                *closure.body,
                Expr::Binary(ExprBinary {
                    op: BinOp::And(_) | BinOp::Or(_),
                    ..
                })
            )
        {
            for constant in ["true", "false"] {
                self.replace_as(Kind::Operand, closure.body.span(), constant.to_owned());
            }
        }
    }

    /// Returns a value of the same type that is easily confused with this one.
    fn other_value(&self, expression: &Expr) -> Option<String> {
        match expression {
            Expr::Lit(literal) => match &literal.lit {
                syn::Lit::Int(number) => Some(format!(
                    "{}{}",
                    number.base10_parse::<u64>().ok()? + 1,
                    number.suffix()
                )),
                syn::Lit::Bool(flag) => Some((!flag.value).to_string()),
                _ => None,
            },
            Expr::Call(call) if self.text(call.func.span()) == "Some" => Some("None".to_owned()),
            Expr::MethodCall(call) => {
                let mut twins = TWINS
                    .iter()
                    .flat_map(|&(one, other, count)| [(one, other, count), (other, one, count)]);
                let (_, other, _) = twins
                    .find(|(name, _, count)| call.method == name && call.args.len() == *count)?;

                let (whole, name) = (call.span().byte_range(), call.method.span().byte_range());
                Some(
                    [
                        &self.source[whole.start..name.start],
                        other,
                        &self.source[name.end..whole.end],
                    ]
                    .concat(),
                )
            }
            _ => None,
        }
    }

    /// Returns whether this holds only with a planted bug or a legal variation.
    fn plants(&self, condition: &Expr) -> bool {
        match condition {
            Expr::MethodCall(call) => {
                call.method == "varies"
                    || call.method == "has" && self.text(call.args.span()).contains("Bug::")
            }
            Expr::Binary(ExprBinary {
                left,
                op: BinOp::And(_),
                right,
                ..
            }) => self.plants(left) || self.plants(right),
            Expr::Paren(inner) => self.plants(&inner.expr),
            _ => false,
        }
    }

    /// Returns whether this asks for a planted bug, and for nothing else.
    fn asks_for_bug(&self, condition: &Expr) -> bool {
        match condition {
            Expr::Unary(not) if matches!(not.op, UnOp::Not(_)) => self.plants(&not.expr),
            _ => self.plants(condition),
        }
    }

    /// Changes what an `if` or a guard asks for.
    fn condition(&mut self, condition: &Expr) {
        let is_one = !matches!(condition, Expr::Let(_))
            && !matches!(
                condition,
                Expr::Binary(ExprBinary {
                    op: BinOp::And(_) | BinOp::Or(_),
                    ..
                })
            );
        if is_one && !self.asks_for_bug(condition) {
            self.replace(condition.span(), "true".to_owned());
            self.replace(condition.span(), "false".to_owned());
        }
        self.visit_expr(condition);
    }

    /// Leaves out each side of `&&` or `||`.
    fn operands(&mut self, binary: &ExprBinary) {
        let is_and = matches!(binary.op, BinOp::And(_));
        if is_and && (self.plants(&binary.left) || self.plants(&binary.right)) {
            return;
        }
        for side in [&*binary.left, &*binary.right] {
            let continues = match side {
                Expr::Let(_) => true,
                Expr::Binary(inner) => match inner.op {
                    BinOp::And(_) => is_and,
                    BinOp::Or(_) => !is_and,
                    _ => false,
                },
                _ => false,
            };
            if !continues && !self.asks_for_bug(side) {
                self.replace(side.span(), is_and.to_string());
            }
            self.visit_expr(side);
        }
    }

    fn replace(&mut self, place: Span, instead: String) {
        let what = format!("{} -> {instead}", one_line(self.text(place)));
        self.add(place, what, Some(instead));
    }

    fn replace_as(&mut self, kind: Kind, place: Span, instead: String) {
        self.replace(place, instead);
        self.changes.last_mut().expect("just added").kind = kind;
    }

    fn leave_out(&mut self, statement: Span) {
        let text = one_line(self.text(statement));
        // A probe only counts.
        if !text.starts_with("cx.note(") {
            self.add(statement, format!("without {text}"), None);
        }
    }

    fn add(&mut self, place: Span, what: String, instead: Option<String>) {
        self.changes.push(Change {
            number: *self.next,
            line: place.start().line,
            function: self.function.clone(),
            what: one_line(&what),
            place: place.byte_range(),
            instead,
            kind: Kind::ControlFlow,
            is_shorthand: false,
        });
        *self.next += 1;
    }
}

/// Returns the parts of an expression that are only read.
fn operands_of(expression: &Expr) -> Vec<&Expr> {
    match expression {
        Expr::Binary(binary) => vec![&binary.left, &binary.right],
        Expr::Assign(assignment) => vec![&assignment.right],
        Expr::Call(call) => call.args.iter().collect(),
        Expr::MethodCall(call) => call.args.iter().collect(),
        Expr::Struct(literal) => {
            let written_out = literal
                .fields
                .iter()
                .filter(|field| field.colon_token.is_some());
            written_out.map(|field| &field.expr).collect()
        }
        _ => Vec::new(),
    }
}

fn is_one(expression: &Expr) -> bool {
    matches!(expression, Expr::Lit(literal) if matches!(&literal.lit, syn::Lit::Int(number) if number.base10_digits() == "1"))
}

/// Returns a text with single spaces instead of line breaks and indentation.
fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
