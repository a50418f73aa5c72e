//! Writes the code for each version of a program: its calls as an enum, its client and its server.

use std::collections::BTreeSet;

use crate::error::Error;
use crate::names::{Namespace, camel_case, snake_case, upper_case, without_common_prefix};
use crate::scope::Scope;
use crate::shape::Shape;
use crate::syntax::{Body, Name, Version};

/// A crate uses only a part of the generated code, and must not be warned about its style.
pub const ALLOW: &str = "#[allow(unused, missing_docs, nonstandard_style, clippy::all)]";

/// The number of a procedure's arguments: the longest tuple that Rust can compare and print.
const MAX_ARGUMENTS: usize = 12;

/// A version of a program.
struct Module<'a> {
    name: &'a Name,
    program: u32,
    version: u32,
    methods: Vec<Method<'a>>,
}

/// A procedure.
struct Method<'a> {
    original: &'a str,
    function: String,
    constant: String,
    variant: String,
    number: u32,
    arguments: Vec<Shape>,
    result: Shape,
}

/// Returns an enum of the calls of each version. It stands with the types.
pub fn write_calls(scope: &Scope) -> Result<String, Error> {
    let mut names = Namespace::without(&Vec::from_iter(scope.type_names.iter().map(|it| &it[..])));
    let mut text = String::new();
    for Module { name, methods, .. } in modules(scope)? {
        let (mut variants, mut arms) = (String::new(), String::new());
        for Method { variant, number, arguments, .. } in &methods {
            let list = |write: &dyn Fn(&Shape) -> String| match arguments.is_empty() {
                true => String::new(),
                false => format!("({})", Vec::from_iter(arguments.iter().map(write)).join(", ")),
            };
            variants += &format!("    {variant}{},\n", list(&|it| it.rust("")));
            let values = list(&|it| it.decode() + "?");
            arms += &format!("            {number} => Some(Self::{variant}{values}),\n");
        }
        let (original, own) = (&name.text, names.take(camel_case(&name.text) + "Call"));
        text += &format!(
            "
/// A procedure of `{original}` with its arguments.
{ALLOW}
#[derive(Clone, PartialEq, Debug)]
pub enum {own} {{
{variants}}}

{ALLOW}
impl {own} {{
    /// Reads the arguments of a procedure, if the version has it.
    pub fn decode(
        procedure: u32,
        input: &mut ::xdr::Decoder,
    ) -> Option<Result<Self, ::xdr::Error>> {{
        let mut decode = || -> Result<_, ::xdr::Error> {{ Ok(match procedure {{
{arms}            _ => None,
        }}) }};
        decode().transpose()
    }}
}}
"
        );
    }
    Ok(text)
}

/// Returns a module for each version.
pub fn write(scope: &Scope) -> Result<String, Error> {
    let (mut names, mut text) = (Namespace::default(), String::new());
    for Module { name, program, version, methods } in modules(scope)? {
        let each = |write: &dyn Fn(&Method) -> String| String::from_iter(methods.iter().map(write));
        let (original, own) = (&name.text, names.take(snake_case(&name.text)));
        let (constants, calls) = (each(&constant), each(&client_method));
        let (blocking, asynchronous) =
            (each(&|it| declaration(it, "")), each(&|it| declaration(it, "async ")));
        let (blocking_arms, asynchronous_arms) =
            (dispatch(&methods, ""), dispatch(&methods, ".await"));
        text += &format!(
            "
/// The stubs of `{original}`.
{ALLOW}
#[allow(async_fn_in_trait)]
pub mod {own} {{
    use ::rpc_runtime::{{CallError, Caller, Procedure, Refusal, Service}};
    use ::xdr::{{Bytes, Encoded}};

    pub const PROGRAM: u32 = {program};
    pub const VERSION: u32 = {version};
{constants}
    /// A client that waits for each reply.
    pub struct Client(pub ::rpc_runtime::Client);

    impl Client {{{calls}    }}

    /// A server whose procedures run on threads, and may block.
    pub trait Server: Send + Sync + 'static {{{blocking}    }}

    /// Returns the service that `rpc_runtime::Server` takes.
    pub fn service(server: impl Server) -> Service {{
        Service::new(PROGRAM, VERSION, move |caller, arguments| match caller.procedure {{
{blocking_arms}        }})
    }}

    /// A server whose procedures are futures.
    pub trait AsyncServer {{{asynchronous}    }}

    /// Decodes the arguments, runs the procedure, and encodes its result.
    pub async fn dispatch(
        server: &impl AsyncServer,
        caller: &Caller,
        arguments: Bytes,
    ) -> Result<Encoded, Refusal> {{
        match caller.procedure {{
{asynchronous_arms}        }}
    }}
}}
"
        );
    }
    Ok(text)
}

fn modules(scope: &Scope) -> Result<Vec<Module<'_>>, Error> {
    let (mut modules, mut seen) = (Vec::new(), BTreeSet::new());
    for definition in &scope.definitions {
        let Body::Program(number, versions) = &definition.body else { continue };
        let program = scope.unsigned(number, &definition.name.place)?;
        for it in versions {
            let version = scope.unsigned(&it.number, &it.name.place)?;
            if !seen.insert((program, version)) {
                return it
                    .name
                    .place
                    .fail(format!("program {program} has version {version} twice"));
            }
            modules.push(Module { name: &it.name, program, version, methods: methods(scope, it)? });
        }
    }
    Ok(modules)
}

fn methods<'a>(scope: &Scope, version: &'a Version) -> Result<Vec<Method<'a>>, Error> {
    let names = Vec::from_iter(version.procedures.iter().map(|it| it.name.text.as_str()));
    // A call of these two would reach the traits of Rust's prelude instead.
    let mut functions = Namespace::without(&["into", "try_into"]);
    let mut variants = Namespace::default();
    let mut constants = Namespace::without(&["PROGRAM", "VERSION"]);
    let (mut methods, mut numbers) = (Vec::new(), BTreeSet::new());
    for (procedure, short) in version.procedures.iter().zip(without_common_prefix(&names)) {
        let place = &procedure.name.place;
        let number = scope.unsigned(&procedure.number, place)?;
        if !numbers.insert(number) {
            return place.fail(format!("two procedures have the number {number}"));
        }
        if procedure.arguments.len() > MAX_ARGUMENTS {
            return place.fail(format!("a procedure has at most {MAX_ARGUMENTS} arguments"));
        }
        let arguments = procedure.arguments.iter().map(|it| scope.shape(it, place));
        methods.push(Method {
            original: &procedure.name.text,
            function: functions.take(snake_case(short)),
            constant: constants.take(upper_case(short)),
            variant: variants.take(camel_case(short)),
            number,
            arguments: arguments.collect::<Result<_, _>>()?,
            result: scope.shape(&procedure.result, place)?,
        });
    }
    Ok(methods)
}

/// Returns the constant that describes a procedure. Several arguments are a tuple.
fn constant(method: &Method) -> String {
    let Method { original, constant, number, arguments, result, .. } = method;
    let (encode, decode) = match &arguments[..] {
        [one] => (one.encode("(*value)"), one.decode()),
        all => {
            let encode = |(index, it): (usize, &Shape)| it.encode(&format!("value.{index}")) + "; ";
            let decode = String::from_iter(all.iter().map(|it| it.decode() + "?, "));
            let encode = String::from_iter(all.iter().enumerate().map(encode));
            (format!("{{ {encode}}}"), format!("Ok(({decode}))"))
        }
    };
    format!(
        "
    /// `{original}` of the interface.
    pub const {constant}: Procedure<{}, {}> = Procedure {{
        program: PROGRAM,
        version: VERSION,
        number: {number},
        encode_arguments: |value, output| {encode},
        decode_arguments: |input| {decode},
        encode_result: |value, output| {},
        decode_result: |input| {},
    }};
",
        argument_type(arguments),
        result.rust("super::"),
        result.encode("(*value)"),
        result.decode()
    )
}

fn argument_type(arguments: &[Shape]) -> String {
    match arguments {
        [one] => one.rust("super::"),
        all => format!("({})", Vec::from_iter(all.iter().map(|it| it.rust("super::"))).join(", ")),
    }
}

fn client_method(method: &Method) -> String {
    let Method { original, function, constant, arguments, result, .. } = method;
    let (parameter, value) = match arguments.is_empty() {
        true => (String::new(), "&()"),
        false => (format!(", argument: &{}", argument_type(arguments)), "argument"),
    };
    format!(
        "
        /// Calls `{original}`.
        pub fn {function}(&mut self{parameter}) -> Result<{}, CallError> {{
            self.0.call(&{constant}, {value})
        }}
",
        result.rust("super::")
    )
}

/// Returns a method of a server's trait. The null procedure has a body.
fn declaration(method: &Method, keyword: &str) -> String {
    let Method { original, function, number, arguments, result, .. } = method;
    let parameter = match arguments.is_empty() {
        true => String::new(),
        false => format!(", argument: {}", argument_type(arguments)),
    };
    let is_null = *number == 0 && arguments.is_empty() && matches!(result, Shape::Void);
    format!(
        "
        /// Executes `{original}`.
        {keyword}fn {function}(&self, caller: &Caller{parameter}) -> Result<{}, Refusal>{}
",
        result.rust("super::"),
        if is_null { " { Ok(()) }" } else { ";" }
    )
}

/// Returns the arms of a match on the procedure. Like `rpcgen`, it adds the null procedure.
fn dispatch(methods: &[Method], suffix: &str) -> String {
    let mut arms = String::new();
    for Method { function, constant, number, arguments, .. } in methods {
        let argument = match arguments.is_empty() {
            true => String::new(),
            false => format!(", {constant}.arguments(arguments)?"),
        };
        let result = format!("server.{function}(caller{argument}){suffix}?");
        arms += &format!("            {number} => {constant}.reply(&{result}),\n");
    }
    if methods.iter().all(|method| method.number != 0) {
        arms += "            0 => Ok(Encoded::default()),\n";
    }
    arms + "            _ => Err(Refusal::ProcedureUnavailable),\n"
}
