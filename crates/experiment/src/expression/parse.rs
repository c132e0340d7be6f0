//! An operator-precedence parser with Python's precedences.

use super::evaluate::Scope;
use super::lexer::{Kind, Token, tokens};
use super::{ExpressionError, Number};

/// Maximum nesting depth of brackets, conditionals and prefix operators.
const DEPTH_MAX: usize = 60;

const EXAMPLE: &str = "for example: 100 if peerid == 1 else 0";

/// A node and the byte offset at which it starts.
#[derive(Debug)]
pub(super) struct Spanned {
    pub(super) node: Node,
    pub(super) start: usize,
}

#[derive(Debug)]
pub(super) enum Node {
    Number(Number),
    /// A variable, by its index in the scope.
    Variable(usize),
    Unary(Unary, Box<Spanned>),
    Binary(Binary, Box<[Spanned; 2]>),
    /// A conditional expression: the condition, the value if true, and the value if false.
    If(Box<[Spanned; 3]>),
    And(Box<[Spanned; 2]>),
    Or(Box<[Spanned; 2]>),
    /// A membership test: the value, the list, and whether the test is negated (`not in`).
    In(Box<[Spanned; 2]>, bool),
    Index(Box<[Spanned; 2]>),
    List(Vec<Spanned>),
    Call(Function, Vec<Spanned>),
    /// A comparison or a chain of them, as in `1 < peerid < 5`: the first operand, and each link.
    Compare(Box<Spanned>, Vec<(Binary, Spanned)>),
    /// A call of `random`, with its position among those calls.
    Draw(Random, Vec<Spanned>, u64),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Unary {
    Not,
    Minus,
    Plus,
    Invert,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Binary {
    Equal,
    NotEqual,
    Less,
    LessEqual,
    Greater,
    GreaterEqual,
    BitOr,
    BitXor,
    BitAnd,
    ShiftLeft,
    ShiftRight,
    Add,
    Subtract,
    Multiply,
    Divide,
    FloorDivide,
    Remainder,
    Power,
}

/// The built-in functions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Function {
    Abs,
    Bool,
    Float,
    Int,
    Len,
    Max,
    Min,
    Range,
    Sum,
    Pow,
    Math(Math),
}

/// The functions of floating-point numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Math {
    Ceil,
    Exp,
    Floor,
    Log,
    Log2,
    Round,
    Sqrt,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Random {
    Choice,
    Integer,
    Range,
    Uniform,
    Unit,
}

const MODULES: [&str; 2] = ["math", "random"];

const DRAWS: [(&str, Random); 5] = [
    ("random.choice", Random::Choice),
    ("random.randint", Random::Integer),
    ("random.random", Random::Unit),
    ("random.randrange", Random::Range),
    ("random.uniform", Random::Uniform),
];

const FUNCTIONS: [(&str, Function); 18] = [
    ("abs", Function::Abs),
    ("bool", Function::Bool),
    ("float", Function::Float),
    ("int", Function::Int),
    ("len", Function::Len),
    ("max", Function::Max),
    ("min", Function::Min),
    ("pow", Function::Pow),
    ("range", Function::Range),
    ("round", Function::Math(Math::Round)),
    ("sum", Function::Sum),
    ("math.ceil", Function::Math(Math::Ceil)),
    ("math.exp", Function::Math(Math::Exp)),
    ("math.floor", Function::Math(Math::Floor)),
    ("math.log", Function::Math(Math::Log)),
    ("math.log2", Function::Math(Math::Log2)),
    ("math.pow", Function::Pow),
    ("math.sqrt", Function::Math(Math::Sqrt)),
];

/// Each binary operator's text and precedence; higher binds more tightly.
const BINARY: [(&str, Binary, u8); 17] = [
    ("==", Binary::Equal, 1),
    ("!=", Binary::NotEqual, 1),
    ("<", Binary::Less, 1),
    ("<=", Binary::LessEqual, 1),
    (">", Binary::Greater, 1),
    (">=", Binary::GreaterEqual, 1),
    ("|", Binary::BitOr, 2),
    ("^", Binary::BitXor, 3),
    ("&", Binary::BitAnd, 4),
    ("<<", Binary::ShiftLeft, 5),
    (">>", Binary::ShiftRight, 5),
    ("+", Binary::Add, 6),
    ("-", Binary::Subtract, 6),
    ("*", Binary::Multiply, 7),
    ("/", Binary::Divide, 7),
    ("//", Binary::FloorDivide, 7),
    ("%", Binary::Remainder, 7),
];

const COMPARISON: u8 = 1;

/// Parses all of `source`; variables are looked up in `scope`.
pub(super) fn parse(source: &str, scope: &mut Scope) -> Result<Spanned, ExpressionError> {
    let tokens = tokens(source)?;
    if let Some(unbounded) = tokens.iter().find(|token| matches!(token.text, "for" | "while" | "lambda" | "def")) {
        let error = ExpressionError::new(
            unbounded.start,
            format!("\"{}\" is not supported: expressions have no loops or functions", unbounded.text),
        );
        return Err(error.next(EXAMPLE));
    }
    let mut parser = Parser { tokens, position: 0, depth: 0, scope };
    parser.preamble()?;
    let root = parser.test()?;
    match parser.peek().kind {
        Kind::End => Ok(root),
        _ => Err(parser.unexpected_token()),
    }
}

struct Parser<'a, 's> {
    tokens: Vec<Token<'a>>,
    position: usize,
    depth: usize,
    scope: &'s mut Scope,
}

impl<'a> Parser<'a, '_> {
    fn peek(&self) -> Token<'a> {
        self.tokens[self.position]
    }

    fn advance(&mut self) -> Token<'a> {
        let token = self.peek();
        self.position = (self.position + 1).min(self.tokens.len() - 1);
        token
    }

    fn eat(&mut self, text: &str) -> bool {
        let met = self.peek().text == text && self.peek().kind != Kind::End;
        if met {
            self.advance();
        }
        met
    }

    /// Parses the statements that may precede the expression: `import random;` and `random.seed(7);`.
    fn preamble(&mut self) -> Result<(), ExpressionError> {
        loop {
            let rest = &self.tokens[self.position..];
            let Some(length) = rest.iter().position(|token| token.text == ";") else { return Ok(()) };
            let words: Vec<&str> = rest[..length].iter().map(|token| token.text).collect();
            match words.as_slice() {
                ["import", names @ ..] if names.iter().all(|name| *name == "," || MODULES.contains(name)) => {}
                ["from", module, "import", ..] if MODULES.contains(module) => {}
                ["random", ".", "seed", "(", seed, ")"] if let Ok(seed) = seed.parse() => self.scope.seed = Some(seed),
                _ => {
                    let error = ExpressionError::new(rest[length].start, "unexpected \";\"");
                    return Err(error.next("it can only follow import math, import random or random.seed(7)"));
                }
            }
            self.position += length + 1;
        }
    }

    /// Parses `value if condition else other`, which has the lowest precedence.
    fn test(&mut self) -> Result<Spanned, ExpressionError> {
        self.nested(|parser| {
            let value = parser.or()?;
            let start = value.start;
            let condition = parser.peek();
            if !parser.eat("if") {
                return Ok(value);
            }
            let holds = parser.or()?;
            if !parser.eat("else") {
                if !matches!(parser.peek().text, "" | ")" | "]" | "," | "if") {
                    return Err(parser.unexpected_token());
                }
                let at = if parser.peek().kind == Kind::End { condition.start } else { parser.peek().start };
                return Err(ExpressionError::new(at, "\"if\" needs an \"else\"").next(EXAMPLE));
            }
            let other = parser.test()?;
            Ok(Spanned { node: Node::If(Box::new([holds, value, other])), start })
        })
    }

    fn or(&mut self) -> Result<Spanned, ExpressionError> {
        let mut left = self.and()?;
        while self.eat("or") {
            let start = left.start;
            left = Spanned { node: Node::Or(Box::new([left, self.and()?])), start };
        }
        Ok(left)
    }

    fn and(&mut self) -> Result<Spanned, ExpressionError> {
        let mut left = self.not()?;
        while self.eat("and") {
            let start = left.start;
            left = Spanned { node: Node::And(Box::new([left, self.not()?])), start };
        }
        Ok(left)
    }

    fn not(&mut self) -> Result<Spanned, ExpressionError> {
        let start = self.peek().start;
        if !self.eat("not") {
            return self.binary(COMPARISON);
        }
        let inner = self.nested(Self::not)?;
        Ok(Spanned { node: Node::Unary(Unary::Not, Box::new(inner)), start })
    }

    /// Parses binary operators with a precedence of at least `min_precedence`.
    fn binary(&mut self, min_precedence: u8) -> Result<Spanned, ExpressionError> {
        let mut left = self.unary()?;
        let mut compared = false;
        loop {
            let (start, token) = (left.start, self.peek());
            let membership = match token.text {
                "in" => Some(false),
                "not" if self.tokens.get(self.position + 1).is_some_and(|next| next.text == "in") => Some(true),
                _ => None,
            };
            let operator = BINARY.iter().find(|(text, ..)| *text == token.text);
            let precedence = if membership.is_some() { Some(COMPARISON) } else { operator.map(|operator| operator.2) };
            let Some(precedence) = precedence.filter(|&precedence| precedence >= min_precedence) else {
                return Ok(left);
            };
            let is_chained = precedence == COMPARISON && std::mem::replace(&mut compared, true);
            self.position += 1 + usize::from(membership == Some(true));
            let right = self.nested(|parser| parser.binary(precedence + 1))?;
            if is_chained {
                let (Node::Compare(_, links), Some((_, operator, _))) = (&mut left.node, operator) else {
                    let error = ExpressionError::new(token.start, "\"in\" cannot be chained with a comparison");
                    return Err(error.next("join them with \"and\""));
                };
                links.push((*operator, right));
                continue;
            }
            let node = match (membership, operator) {
                (Some(negated), _) => Node::In(Box::new([left, right]), negated),
                (None, Some((_, operator, COMPARISON))) => Node::Compare(Box::new(left), vec![(*operator, right)]),
                (None, Some((_, operator, _))) => Node::Binary(*operator, Box::new([left, right])),
                (None, None) => unreachable!("something binds"),
            };
            left = Spanned { node, start };
        }
    }

    fn unary(&mut self) -> Result<Spanned, ExpressionError> {
        let token = self.peek();
        let operator = match token.text {
            "-" => Unary::Minus,
            "+" => Unary::Plus,
            "~" => Unary::Invert,
            _ => return self.postfix(),
        };
        self.advance();
        let inner = self.nested(Self::unary)?;
        Ok(Spanned { node: Node::Unary(operator, Box::new(inner)), start: token.start })
    }

    fn postfix(&mut self) -> Result<Spanned, ExpressionError> {
        let mut value = self.atom()?;
        loop {
            let token = self.peek();
            match token.text {
                "[" => {
                    self.advance();
                    let index = self.test()?;
                    self.close("]", token)?;
                    let start = value.start;
                    value = Spanned { node: Node::Index(Box::new([value, index])), start };
                }
                "**" => {
                    self.advance();
                    let start = value.start;
                    let exponent = self.nested(Self::unary)?;
                    return Ok(Spanned { node: Node::Binary(Binary::Power, Box::new([value, exponent])), start });
                }
                _ => return Ok(value),
            }
        }
    }

    fn atom(&mut self) -> Result<Spanned, ExpressionError> {
        let token = self.peek();
        let start = token.start;
        let node = match (token.kind, token.text) {
            (Kind::Number, text) => {
                self.advance();
                Node::Number(
                    number(text).ok_or_else(|| ExpressionError::new(start, format!("\"{text}\" is not a number")))?,
                )
            }
            (Kind::Operator, "(") => return self.brackets(),
            (Kind::Operator, "[") => {
                self.advance();
                Node::List(self.items("]", token)?)
            }
            (Kind::Name, "True" | "False") => Node::Number(Number::Bool(self.advance().text == "True")),
            (Kind::Name, text) if !is_keyword(text) => return self.name(),
            _ => return Err(self.expected_expression()),
        };
        Ok(Spanned { node, start })
    }

    /// Parses `(value)`, or a tuple, which is treated as a list.
    fn brackets(&mut self) -> Result<Spanned, ExpressionError> {
        let open = self.advance();
        if self.peek().text == ")" {
            return Err(self.expected_expression());
        }
        let value = self.test()?;
        if self.eat(")") {
            return Ok(value);
        }
        if !self.eat(",") {
            self.close(")", open)?;
        }
        let mut items = vec![value];
        items.extend(self.items(")", open)?);
        Ok(Spanned { node: Node::List(items), start: open.start })
    }

    fn name(&mut self) -> Result<Spanned, ExpressionError> {
        let token = self.advance();
        if MODULES.contains(&token.text) && self.eat(".") {
            let name = format!("{}.{}", token.text, self.advance().text);
            return self.call(&name, token.start);
        }
        if self.peek().text == "(" {
            return self.call(token.text, token.start);
        }
        let position = self.scope.find(token.text).ok_or_else(|| {
            let error = ExpressionError::new(token.start, format!("unknown variable \"{}\"", token.text));
            match self.scope.names() {
                _ if matches!(token.text, "true" | "false") => error.next("write True or False"),
                names if names.is_empty() => error.next("write a number"),
                names => error.next(format!("available: {names}")),
            }
        })?;
        Ok(Spanned { node: Node::Variable(position), start: token.start })
    }

    /// Parses a call after its function's name, which may omit the module.
    fn call(&mut self, name: &str, start: usize) -> Result<Spanned, ExpressionError> {
        let is_meant = |known: &str| known == name || known.split_once('.').is_some_and(|(_, short)| short == name);
        let node = if let Some((_, function)) = FUNCTIONS.into_iter().find(|(known, _)| is_meant(known)) {
            Node::Call(function, self.arguments(name)?)
        } else if let Some((_, function)) = DRAWS.into_iter().find(|(known, _)| is_meant(known)) {
            let arguments = self.arguments(name)?;
            self.scope.draws += 1;
            Node::Draw(function, arguments, self.scope.draws)
        } else {
            let error = ExpressionError::new(start, format!("unknown function \"{name}\""));
            if matches!(name, "random.seed" | "random.Random") {
                return Err(error.next("to fix the seed, write: random.seed(7); random.randint(1, 5)"));
            }
            let functions = FUNCTIONS.map(|(known, _)| known).join(", ");
            let draws = DRAWS.map(|(known, _)| known).join(", ");
            return Err(error.next(format!("available: {functions}, {draws}")));
        };
        Ok(Spanned { node, start })
    }

    fn arguments(&mut self, function: &str) -> Result<Vec<Spanned>, ExpressionError> {
        let open = self.advance();
        if open.text != "(" {
            return Err(ExpressionError::new(open.start, format!("expected \"(\" after {function}")));
        }
        self.items(")", open)
    }

    fn items(&mut self, end: &str, open: Token<'a>) -> Result<Vec<Spanned>, ExpressionError> {
        let mut items = Vec::new();
        loop {
            if self.eat(end) {
                return Ok(items);
            }
            items.push(self.test()?);
            if !self.eat(",") {
                self.close(end, open)?;
                return Ok(items);
            }
        }
    }

    fn close(&mut self, end: &str, open: Token<'a>) -> Result<(), ExpressionError> {
        let token = self.peek();
        match token.kind {
            _ if self.eat(end) => Ok(()),
            Kind::End => Err(ExpressionError::new(open.start, format!("\"{}\" is never closed", open.text))),
            _ => Err(ExpressionError::new(token.start, format!("expected \"{end}\", not \"{}\"", token.text))),
        }
    }

    /// Builds the error for a missing operand, located at the preceding token.
    fn expected_expression(&self) -> ExpressionError {
        let token = self.peek();
        let Some(before) = self.position.checked_sub(1).map(|position| self.tokens[position]) else {
            let message = match token.kind {
                Kind::End => "expected an expression".to_string(),
                _ => format!("expected an expression before \"{}\"", token.text),
            };
            return ExpressionError::new(token.start, message).next(EXAMPLE);
        };
        ExpressionError::new(before.start, format!("expected an expression after \"{}\"", before.text)).next(EXAMPLE)
    }

    /// Builds the error for an unexpected token after a complete expression.
    fn unexpected_token(&self) -> ExpressionError {
        let token = self.peek();
        let error = ExpressionError::new(token.start, format!("unexpected \"{}\"", token.text));
        match token.text {
            "is" => error.next("to compare, write == or !="),
            "AND" | "OR" | "IF" | "ELSE" | "IN" => error.next("write it in lower case"),
            "else" => error.next("\"else\" needs an \"if\" before it; ".to_string() + EXAMPLE),
            "," => error.next("write a single number"),
            _ => error.next(EXAMPLE),
        }
    }

    fn nested<T>(&mut self, parse: impl FnOnce(&mut Self) -> Result<T, ExpressionError>) -> Result<T, ExpressionError> {
        if self.depth == DEPTH_MAX {
            let message = format!("the expression is nested more than {DEPTH_MAX} levels deep");
            return Err(ExpressionError::new(self.peek().start, message));
        }
        self.depth += 1;
        let parsed = parse(self);
        self.depth -= 1;
        parsed
    }
}

fn is_keyword(text: &str) -> bool {
    matches!(text, "if" | "else" | "and" | "or" | "not" | "in" | "return" | "is")
}

fn number(text: &str) -> Option<Number> {
    let text = &text.replace('_', "");
    let radix = |digits: &str, radix| i64::from_str_radix(digits, radix).ok().map(Number::Int);
    match text.get(..2) {
        Some("0x" | "0X") => radix(&text[2..], 16),
        Some("0o" | "0O") => radix(&text[2..], 8),
        Some("0b" | "0B") => radix(&text[2..], 2),
        _ if text.bytes().all(|byte| byte.is_ascii_digit()) => radix(text, 10),
        _ => text.parse::<f64>().ok().filter(|float| float.is_finite()).map(Number::Float),
    }
}
