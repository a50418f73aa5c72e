//! The simulated applications keep up with the served commands.

use dynamo_types::commands::{self, Access};

#[test]
fn every_command_that_writes_is_compared_with_the_model() {
    for (_, command) in commands::all().filter(|(_, it)| it.access != Access::Read) {
        assert!(dynamo::lab::modelled_commands().any(|it| it == command.name), "{}", command.name);
    }
}
