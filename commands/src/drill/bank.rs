//! The third client of a drill. Its records are transfers between accounts, so a restored state
//! must have whole transactions.

use std::net::SocketAddr;

use model::Random;

use super::records::{Connector, RecordError, Records, block_on, in_time};

/// The number of accounts. Each begins with nothing, and may be overdrawn.
pub const ACCOUNTS: u64 = 16;

/// A client whose [`Records::insert`] makes [`Transfer::of`] its number, and records that number,
/// in one transaction.
pub trait Bank: Records {
    /// Returns the balance of an account.
    fn balance(&mut self, account: u64) -> impl Future<Output = Result<i64, RecordError>>;

    /// Makes the mistake of an operator: drops all accounts.
    fn ruin(&mut self) -> impl Future<Output = Result<(), RecordError>>;
}

/// A payment between two different accounts.
#[derive(Clone, Copy, Debug)]
pub struct Transfer {
    /// The account that pays.
    pub from: u64,
    /// The account that is paid.
    pub to: u64,
    /// The amount.
    pub amount: i64,
}

/// A type of [`Bank`] as a value, so that the drill is compiled once for all systems.
#[derive(Clone, Copy)]
pub struct BankConnector {
    pub(super) records: Connector,
    /// Checks at a node that the balances are the sums of those of these transfers that it has.
    pub(super) audit: fn(SocketAddr, &[u64]) -> Result<(), RecordError>,
    pub(super) ruin: fn(SocketAddr) -> Result<(), RecordError>,
}

impl Transfer {
    /// Returns the transfer with a number.
    pub fn of(number: u64) -> Transfer {
        let mut random = Random::new(number);
        let from = random.below(ACCOUNTS);
        let to = (from + 1 + random.below(ACCOUNTS - 1)) % ACCOUNTS;
        Transfer { from, to, amount: 1 + random.below(1000) as i64 }
    }
}

impl BankConnector {
    /// Returns the connector that opens a `B`.
    pub fn of<B: Bank>() -> BankConnector {
        BankConnector {
            records: Connector::of::<B>(),
            audit: |node, numbers| block_on(audit::<B>(node, numbers)),
            ruin: |node| block_on(in_time(Box::pin(async { B::open(node).await?.ruin().await }))),
        }
    }
}

async fn audit<B: Bank>(node: SocketAddr, numbers: &[u64]) -> Result<(), RecordError> {
    let mut bank = in_time(Box::pin(async { Ok(B::open(node).await?) })).await?;
    let mut sums = [0; ACCOUNTS as usize];
    for &number in numbers {
        if in_time(Box::pin(bank.has(number))).await? {
            let Transfer { from, to, amount } = Transfer::of(number);
            sums[from as usize] -= amount;
            sums[to as usize] += amount;
        }
    }
    for (account, sum) in (0..).zip(sums) {
        let balance = in_time(Box::pin(bank.balance(account))).await?;
        if balance != sum {
            let what = format!("account {account} with {balance}, whose transfers sum to {sum}");
            return Err(RecordError::Invalid(what));
        }
    }
    Ok(())
}
