//! A bank, the application of the textbooks on snapshots (Kshemkalyani and Singhal, "Distributed
//! Computing", 2008, section 4.1): each node has one account, and money moves between them.
//!
//! A transfer takes the money from the payer's account and sends it to the payee, whose account it
//! reaches later. So the accounts alone may hold less than the total, and the rest is in the
//! channels.
//!
//! Model: any model in which each message arrives once. Money in a lost message is lost.

use core::fmt::{self, Display};

use model::{Never, NodeId, Out, Process};
use serde::{Deserialize, Serialize};

use super::Application;

/// Transfers money from this node's account to another one.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Transfer {
    /// The amount in dollars.
    pub amount: u64,
    /// The payee.
    pub to: NodeId,
}

/// Adds this many dollars to the payee's account.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Credit(pub u64);

/// The balance of an account in dollars.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Balance(pub u64);

/// The account of one node.
///
/// Invariant: all balances and the credits in flight add up to the initial total.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Bank {
    me: NodeId,
    balance: u64,
}

impl Process for Bank {
    type Request = Transfer;
    type Indication = Never;
    type Message = Credit;
    type Timer = Never;
    type Record = Never;

    fn request(&mut self, Transfer { amount, to }: Transfer, out: &mut Out<Self>) {
        if to == self.me || amount > self.balance {
            return; // The account does not cover it, or it would change nothing.
        }
        self.balance -= amount;
        // Plain `send`: the bank has no disk, so a crash loses the whole account anyway.
        out.send(to, Credit(amount));
    }

    fn message(&mut self, _: NodeId, Credit(amount): Credit, _: &mut Out<Self>) {
        self.balance = self.balance.saturating_add(amount);
    }
}

impl Bank {
    /// Returns the account of node `me`.
    pub fn new(me: NodeId, balance: u64) -> Bank {
        Bank { me, balance }
    }
}

impl Application for Bank {
    type State = Balance;

    fn state(&self) -> Balance {
        Balance(self.balance)
    }
}

impl Display for Transfer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "transfer ${} to {}", self.amount, self.to)
    }
}

impl Display for Credit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Credit ${}", self.0)
    }
}

impl Display for Balance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "${}", self.0)
    }
}
