//! The mutation operators. They edit the text, so that lines keep their numbers and a panic names the original's.

use std::ops::Range;

use proc_macro2::Span;
use syn::spanned::Spanned;
use syn::visit::{self, Visit};
use syn::{Attribute, BinOp, Expr, ExprBinary, ExprMethodCall, Signature, Stmt, Type};

const SWITCH: &str = "::rumormill_switch::";
const ORDERING: &str = "::core::cmp::Ordering::";

/// Code that has one of these judges a run or turns on an injected bug, and is not mutated.
const OF_ORACLES: [&str; 5] = ["Peer<", "World<", "Property<", "Coverage<", "Result<(), String>"];
const OF_INJECTED_BUGS: &str = "Bug::";

/// The traits whose methods are no steps of a protocol.
const PASSIVE_TRAITS: [&str; 4] = ["Launch", "Wire", "Debug", "Display"];

/// The methods of a `Context` that have mutants of their own, and its others that are worth dropping.
const WRITES: [&str; 3] = ["write", "persist", "save"];
const EFFECTS: [&str; 5] = ["send", "send_to", "send_all", "set_timer", "forget"];

pub struct Mutant {
    pub line: usize,
    pub column: usize,
    pub change: &'static str,
}

/// Returns the source with all its mutants, whose numbers begin at `first`.
pub fn mutate(source: &str, first: usize) -> syn::Result<(String, Vec<Mutant>)> {
    let mut mutator = Mutator { source, first, is_in_function: false, mutants: Vec::new(), edits: Vec::new() };
    mutator.visit_file(&syn::parse_file(source)?);
    // The edits were made in the order of the text, apart from nesting, which a stable sort keeps.
    mutator.edits.sort_by_key(|(replaced, _)| (replaced.start, replaced.end));
    let mut rewritten = String::new();
    let mut copied = 0;
    for (replaced, text) in &mutator.edits {
        rewritten += &source[copied..replaced.start];
        rewritten += text;
        rewritten.extend(source[replaced.clone()].matches('\n'));
        copied = replaced.end;
    }
    Ok((rewritten + &source[copied..], mutator.mutants))
}

struct Mutator<'a> {
    source: &'a str,
    first: usize,
    /// Outside, all expressions are constants.
    is_in_function: bool,
    mutants: Vec<Mutant>,
    edits: Vec<(Range<usize>, String)>,
}

impl Mutator<'_> {
    fn text(&self, code: &impl Spanned) -> &str {
        &self.source[code.span().byte_range()]
    }

    /// Adds mutants at one place, and returns the number of the first.
    fn add(&mut self, place: Span, changes: &[&'static str]) -> usize {
        let number = self.first + self.mutants.len();
        let start = place.start();
        let mutant = |&change| Mutant { line: start.line, column: start.column + 1, change };
        self.mutants.extend(changes.iter().map(mutant));
        number
    }

    fn replace(&mut self, replaced: Range<usize>, text: impl Into<String>) {
        self.edits.push((replaced, text.into()));
    }

    fn surround(&mut self, code: Span, before: String, after: &str, inside: impl FnOnce(&mut Self)) {
        let Range { start, end } = code.byte_range();
        self.replace(start..start, before);
        inside(self);
        self.replace(end..end, after);
    }

    fn is_for_tests(&self, attributes: &[Attribute]) -> bool {
        attributes.iter().any(|attribute| matches!(self.text(attribute), "#[test]" | "#[cfg(test)]"))
    }

    fn enter(&mut self, attributes: &[Attribute], signature: &Signature, body: &syn::Block) {
        let is_oracle = OF_ORACLES.iter().any(|word| self.text(signature).contains(word));
        if !is_oracle && signature.constness.is_none() && !self.is_for_tests(attributes) {
            let outer = std::mem::replace(&mut self.is_in_function, true);
            self.visit_block(body);
            self.is_in_function = outer;
        }
    }

    /// Lets each simple part of a condition be skipped.
    fn condition(&mut self, condition: &Expr) {
        match condition {
            Expr::Paren(inner) => self.condition(&inner.expr),
            Expr::Binary(ExprBinary { left, op: BinOp::And(_) | BinOp::Or(_), right, .. }) => {
                self.condition(left);
                self.condition(right);
            }
            Expr::Let(_) => visit::visit_expr(self, condition),
            _ if self.text(condition).contains(OF_INJECTED_BUGS) => {}
            _ => {
                let number = self.add(condition.span(), &["always true", "always false"]);
                self.surround(condition.span(), format!("{SWITCH}check({number}, "), ")", |this| match condition {
                    Expr::Binary(binary) => this.comparison(binary),
                    _ => visit::visit_expr(this, condition),
                });
            }
        }
    }

    fn comparison(&mut self, binary: &ExprBinary) {
        let (direction, or_equal) = match binary.op {
            BinOp::Lt(_) => ("Less", false),
            BinOp::Le(_) => ("Less", true),
            BinOp::Gt(_) => ("Greater", false),
            BinOp::Ge(_) => ("Greater", true),
            _ => return visit::visit_expr_binary(self, binary),
        };
        let number = self.add(binary.op.span(), &["moved boundary", "flipped"]);
        self.surround(binary.span(), format!("{SWITCH}compare({number}, &("), "))", |this| {
            this.visit_expr(&binary.left);
            let asked = format!("), {SWITCH}Comparison({ORDERING}{direction}, {or_equal}), &(");
            this.replace(binary.op.span().byte_range(), asked);
            this.visit_expr(&binary.right);
        });
    }

    /// The 1 of `+ 1` or `- 1` becomes 0 or 2.
    fn off_by_one(&mut self, one: &Expr) {
        let number = self.add(one.span(), &["one less", "one more"]);
        let next = number + 1;
        let choice = format!("(if {SWITCH}is_on({number}) {{ 0 }} else if {SWITCH}is_on({next}) {{ 2 }} else {{ 1 }})");
        self.replace(one.span().byte_range(), choice);
    }

    /// Makes `left.max(right)` or `cmp::max(left, right)` ignore one operand. Likewise for `min`.
    fn extreme(&mut self, call: &Expr, name: Span, left: &Expr, right: &Expr) {
        let wanted = if self.text(&name).ends_with("max") { "Greater" } else { "Less" };
        let number = self.add(name, &["always the first", "always the second"]);
        let [call, left_text, right_text] = [call, left, right].map(|code| code.span().byte_range());
        self.replace(call.start..left_text.start, format!("{SWITCH}extreme({number}, "));
        self.visit_expr(left);
        self.replace(left_text.end..right_text.start, format!(", {ORDERING}{wanted}, "));
        self.visit_expr(right);
    }

    fn is_on_context(&self, call: &ExprMethodCall) -> bool {
        self.text(&call.receiver) == "cx"
    }

    fn write(&mut self, call: &ExprMethodCall) {
        let number = self.add(call.method.span(), &["dropped write", "late write"]);
        let opening = call.span().byte_range().start..call.paren_token.span.open().byte_range().end;
        self.replace(opening, format!("{SWITCH}{}({number}, cx, ", call.method));
        call.args.iter().for_each(|argument| self.visit_expr(argument));
    }

    fn may_be_dropped(&self, statement: &Expr) -> bool {
        let changes_something = match statement {
            Expr::MethodCall(call) if self.is_on_context(call) => EFFECTS.contains(&self.text(&call.method)),
            Expr::Try(inner) => self.may_be_dropped(&inner.expr),
            // A plain variable may have no value yet.
            Expr::Assign(assignment) => !matches!(*assignment.left, Expr::Path(_)),
            Expr::MethodCall(_) | Expr::Binary(_) => true,
            _ => false,
        };
        changes_something && !self.text(statement).contains(OF_INJECTED_BUGS)
    }
}

impl Visit<'_> for Mutator<'_> {
    fn visit_item_mod(&mut self, module: &syn::ItemMod) {
        if !self.is_for_tests(&module.attrs) {
            visit::visit_item_mod(self, module);
        }
    }

    fn visit_item_impl(&mut self, block: &syn::ItemImpl) {
        let name = block.trait_.as_ref().and_then(|(path, _)| path.segments.last());
        if !name.is_some_and(|name| PASSIVE_TRAITS.contains(&self.text(&name.ident))) {
            visit::visit_item_impl(self, block);
        }
    }

    fn visit_item_fn(&mut self, function: &syn::ItemFn) {
        self.enter(&function.attrs, &function.sig, &function.block);
    }

    fn visit_impl_item_fn(&mut self, function: &syn::ImplItemFn) {
        self.enter(&function.attrs, &function.sig, &function.block);
    }

    // These have only constant expressions.
    fn visit_item_const(&mut self, _: &syn::ItemConst) {}
    fn visit_type(&mut self, _: &Type) {}

    fn visit_stmt(&mut self, statement: &Stmt) {
        match statement {
            Stmt::Expr(expression, Some(_)) if self.may_be_dropped(expression) => {
                let number = self.add(statement.span(), &["dropped"]);
                let before = format!("if !{SWITCH}is_on({number}) {{ ");
                // The attributes of a statement stay inside, since they may leave it out.
                self.surround(statement.span(), before, " }", |this| this.visit_expr(expression));
            }
            _ => visit::visit_stmt(self, statement),
        }
    }

    fn visit_arm(&mut self, arm: &syn::Arm) {
        let (pattern, guard) = match &arm.pat {
            syn::Pat::Guard(guarded) => (&*guarded.pat, Some(&guarded.guard)),
            pattern => (pattern, None),
        };
        if self.text(pattern).contains(OF_INJECTED_BUGS) {
            return;
        }
        if let Some(guard) = guard {
            self.condition(guard);
        }
        self.visit_expr(&arm.body);
    }

    fn visit_expr(&mut self, expression: &Expr) {
        match expression {
            _ if !self.is_in_function => {}
            Expr::If(choice) => {
                self.condition(&choice.cond);
                self.visit_block(&choice.then_branch);
                choice.else_branch.iter().for_each(|(_, other)| self.visit_expr(other));
            }
            Expr::Binary(ExprBinary { left, op, right, .. }) => match self.text(op) {
                "&&" | "||" | "==" | "!=" | "<" | "<=" | ">" | ">=" => self.condition(expression),
                "+" | "-" | "+=" | "-=" if self.text(right) == "1" => {
                    self.visit_expr(left);
                    self.off_by_one(right);
                }
                _ => visit::visit_expr(self, expression),
            },
            Expr::MethodCall(call) => match self.text(&call.method) {
                "max" | "min" if call.args.len() == 1 => {
                    self.extreme(expression, call.method.span(), &call.receiver, &call.args[0]);
                }
                name if self.is_on_context(call) && WRITES.contains(&name) => self.write(call),
                _ => visit::visit_expr(self, expression),
            },
            Expr::Call(call) if matches!(self.text(&call.func), "cmp::max" | "cmp::min") => {
                self.extreme(expression, call.func.span(), &call.args[0], &call.args[1]);
            }
            _ => visit::visit_expr(self, expression),
        }
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    /// Returns a function's rewritten body, with short names, and its mutants.
    fn mutated(body: &str) -> (String, Vec<String>) {
        let (source, mutants) = mutate(&format!("fn step() {{\n{body}\n}}"), 10).unwrap();
        syn::parse_file(&source).unwrap();
        let body = source.strip_prefix("fn step() {\n").unwrap().strip_suffix("\n}").unwrap();
        let names = mutants.iter().map(|it| format!("{}:{} {}", it.line, it.column, it.change));
        (body.replace(SWITCH, "").replace(ORDERING, ""), names.collect())
    }

    #[test]
    fn nested_mutants_get_their_own_numbers_and_places() {
        let (body, names) = mutated("if a+1<b && let Some(c) = d { e.f(); }");
        let sum = "a+(if is_on(14) { 0 } else if is_on(15) { 2 } else { 1 })";
        let comparison = format!("check(10, compare(12, &({sum}), Comparison(Less, false), &(b)))");
        assert_eq!(body, format!("if {comparison} && let Some(c) = d {{ if !is_on(16) {{ e.f(); }} }}"));
        let expected = "2:4 always true, 2:4 always false, 2:7 moved boundary, 2:7 flipped, 2:6 one less, 2:6 one more, 2:31 dropped";
        assert_eq!(names.join(", "), expected);
    }

    #[test]
    fn writes_and_extremes_keep_their_lines() {
        let (body, _) = mutated("cx.save(KEY, &a\n.max(b));\ncx.note(cmp::min(c, d));");
        assert_eq!(body, "save(10, cx, KEY, &extreme(12, a, Greater, \nb));\ncx.note(extreme(14, c, Less, d));");
    }

    #[test]
    fn oracles_tests_constants_and_injected_bugs_have_no_mutants() {
        let source = "
            const NEXT: u32 = FIRST + 1;
            impl Launch for P { fn peer() { a.b(); } }
            fn agreement(peer: &Peer<'_, P>) -> bool { a == b }
            fn step() { if bug == Some(Bug::Early) {} match bug { Some(Bug::Late) => a < b, _ => true }; }
            #[cfg(test)] mod tests { fn helper() { a.b(); } }";
        let (rewritten, mutants) = mutate(source, 0).unwrap();
        assert_eq!((&*rewritten, mutants.len()), (source, 0));
    }
}
