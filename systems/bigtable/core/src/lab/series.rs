//! A client with a table of its own. It sends every kind of request, one at a time, and compares
//! each response with that of the reference model.

use bigtable_rows::{
    Code, Error, FamilyChange, GcRule, Mutation, Request, Response, RowMutation, Rule, Tables,
};
use bytes::Bytes;
use model::Random;

use super::interface::{Operation, Outcome, ROWS, creation, key};

/// The requests between the creation of the table and its deletion.
const LENGTH: usize = 12;

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct Series {
    /// The requests without a response, the current one last.
    requests: Vec<Request>,
    /// The table, while every outcome is known.
    reference: Option<Tables>,
}

impl Series {
    /// Returns the series that the request with this number begins.
    pub fn new(number: u64) -> Series {
        let (table, mut random) = (table(number), Random::new(number));
        let mut requests = vec![create(&table, &mut random)];
        while requests.len() <= LENGTH {
            requests.extend(draw(&table, &mut random));
        }
        requests.push(Request::ProtectTable { table: table.as_str().into(), is_protected: false });
        requests.push(Request::DeleteTable { table: table.as_str().into() });
        requests.push(Operation::Read.request(&table, 0));
        requests.reverse();
        Series { requests, reference: Some(Tables::default()) }
    }

    /// Returns a read of the table by another client, which does not wait for its creation.
    pub fn early_read(number: u64) -> Request {
        Operation::Read.request(&table(number), 0)
    }

    pub fn current(&self) -> Option<&Request> {
        self.requests.last()
    }

    /// Takes the result of the current request.
    ///
    /// # Panics
    /// Panics if the reference model has another result.
    pub fn advance(&mut self, result: Result<Response, Error>) {
        let request = self.requests.pop().expect("A result belongs to a request.");
        let result = only_entry(result);
        match (&result, &mut self.reference) {
            (Err(Error { code: Code::Unavailable, .. }), _) | (_, None) => {}
            (Err(Error { code: Code::DeadlineExceeded, .. }), _) => self.reference = None,
            (_, Some(reference)) => {
                let expected = only_entry(reference.execute(&request, 0));
                let [actual, expected] = [result, expected].map(describe);
                assert!(actual == expected, "`{request}` returns {actual}, not {expected}.");
            }
        }
    }
}

fn table(number: u64) -> String {
    format!("s{number}")
}

fn create(table: &str, random: &mut Random) -> Request {
    let mut request = creation(table);
    if let Request::CreateTable { splits, .. } = &mut request {
        splits.extend(random.chance(1, 2).then(|| key(ROWS / 2)));
    }
    request
}

/// Returns a change, and a read that shows it.
fn draw(name: &str, random: &mut Random) -> [Request; 2] {
    let (table, row) = (name.into(), random.below(2) as u8 * (ROWS - 1));
    let family = |change| Request::ModifyFamilies { table: name.into(), changes: vec![change] };
    let change = match random.below(16) {
        0 => family(FamilyChange::Drop { name: "v".into() }),
        1 => family(FamilyChange::Create { name: "v".into(), gc: GcRule::Never, aggregator: None }),
        2 => family(FamilyChange::Update { name: "v".into(), gc: GcRule::MaxVersions(1) }),
        3 => Request::ProtectTable { table, is_protected: random.chance(1, 2) },
        4 => Request::DeleteTable { table },
        5 | 6 => create(name, random),
        7 => Request::DropRowRange { table, prefix: Bytes::new() },
        8 => {
            let suffix = Bytes::from_static(b"x");
            let rule = Rule::Append { family: "n".into(), qualifier: Bytes::new(), suffix };
            Request::ReadModifyWriteRow { table, key: key(row), rules: vec![rule] }
        }
        9 => {
            let (family, qualifier) = ("s".into(), Bytes::new());
            let merge = Mutation::MergeToCell { family, qualifier, timestamp: 0, state: Some(2) };
            let entries = vec![RowMutation { key: key(row), mutations: vec![merge] }];
            Request::MutateRows { table, entries }
        }
        10 => Request::GetTable { table },
        _ => Operation::Put(random.below(100) as u8).request(name, row),
    };
    [change, Operation::Read.request(name, row)]
}

/// Returns the result of the only entry of a write, or any other result as it is.
fn only_entry(result: Result<Response, Error>) -> Result<Response, Error> {
    match result? {
        Response::Mutated(mut entries) => entries.remove(0).map(|()| Response::Done),
        response => Ok(response),
    }
}

fn describe(result: Result<Response, Error>) -> String {
    match result {
        Ok(Response::Table(schema)) => format!("{schema:?}"),
        Err(error) => format!("{:?}", error.code),
        result => format!("{:?}", Outcome::of(result)),
    }
}
