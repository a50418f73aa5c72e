//! A client of Bigtable that lists the tables.

use bigtable_api::{Client, ClientOptions};
use bigtable_rows::{Error, Request, Response};

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let client = Client::new(ClientOptions::default());
    let request = Request::ListTables { prefix: "".into() };
    if let Response::Tables(names) = client.execute(request).await? {
        println!("{names:?}");
    }
    Ok(())
}
