//! The steps that use a second schema, a trigger, partitions and a deferred unique key.

use super::client::{Client, Outcome};
use super::ledger::Counter;

/// The trigger of `meter` counts along in `stock`, and moves that row to the other partition.
pub const OBJECTS: &str = "
    create table meter (u int primary key, n int);
    create table side.stock (zone int, u int, n int, primary key (zone, u))
        partition by list (zone);
    create table near partition of side.stock for values in (0);
    create table side.far partition of side.stock for values in (1);
    insert into meter values (20, 0), (21, 0);
    insert into side.stock select 0, u, n from meter;
    create function side.follow() returns trigger language plpgsql as
        'begin update side.stock set n = n + 1, zone = 1 - zone where u = new.u; return new; end';
    create trigger follow after update on meter for each row execute function side.follow();
    create table seat (k int primary key, u int unique deferrable initially deferred)";

/// Counts the counters that differ from their copies, and the copies that are missing or double.
const DRIFT: &str = "select
    (select count(*) from meter join side.stock s using (u) where s.n <> meter.n),
    (select count(*) - 2 from side.stock),
    (select count(*) from side.stock where zone <> n % 2)";

const DOUBLE_SEATS: &str = "select count(u) - count(distinct u) from seat";

const MOVES: [&str; 2] = [
    "alter table if exists side.far set schema public",
    "alter table if exists public.far set schema side",
];

const METERS: [Counter; 2] = [20, 21];

const SEATS: u64 = 3;

impl Client {
    pub async fn use_objects(&mut self) -> Outcome {
        match self.link.draw(9) {
            0..=2 => {
                let meter = self.pick(&METERS);
                let text = format!("update meter set n = n + 1 where u = {meter} returning u, n");
                self.increment(&[meter], &text).await
            }
            3..=5 => {
                let [key, seat] = [self.draw(SEATS), self.draw(SEATS + 1)];
                let insert = format!("insert into seat values ({key}, {seat})");
                self.write(&format!("{insert} on conflict (k) do update set u = {seat}"))
                    .await
                    .map(drop)
            }
            6 => self.write(self.pick(&MOVES)).await.map(drop),
            _ => self.read_objects().await,
        }
    }

    pub async fn read_objects(&mut self) -> Outcome {
        let drift = self.ask(DRIFT).await?;
        self.expect(drift == [[0, 0, 0]], "A trigger's write is lost, or in the wrong partition");
        if !self.open.has_written {
            let doubles = self.ask(DOUBLE_SEATS).await?;
            self.expect(doubles == [[0]], "A deferred unique key is broken");
        }
        Ok(())
    }
}
