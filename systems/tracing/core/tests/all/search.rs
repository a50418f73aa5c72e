//! A search while spans arrive.

use dapper::TraceId;
use dapper::batch::Batch;
use dapper::draft::{Draft, export};
use dapper::filter::Filter;
use dapper::question::Rank;
use dapper::search::Page;
use dapper::store::{Bounds, Store};
use files::MemoryFiles;

#[test]
fn a_trace_whose_root_arrives_during_a_search_is_listed() {
    // The root starts before its child, or after it by another clock.
    for root_start in [10, 30] {
        let mut files = MemoryFiles::new(512, &Default::default());
        let mut store = Store::open(&mut files, Bounds::for_disk(1 << 20), None).unwrap();
        let child = Draft { trace: 1, id: 2, parent: 1, times: (20, 40), ..Draft::default() };
        let root = Draft { trace: 1, id: 1, times: (root_start, 50), ..Draft::default() };
        let mut page = Page::new(Filter::ANY, Rank::TOP, 20);
        for span in [child, root] {
            store.append(&mut files, &Batch::of(&export(&[span])).unwrap().blocks).unwrap();
            let answer = page.question().unwrap().answer(store.index(), &files).unwrap();
            page.receive(&[answer]);
        }
        assert_eq!(page.finish(), (vec![TraceId(1)], None));
    }
}
