//! The cluster to which a repository belongs.

use super::*;
use crate::{Mark, Origin};

fn store_from(repository: &Repository, origin: &Origin, time: u64) {
    let description =
        Description { origin: origin.clone(), time: hour(time), ..Default::default() };
    repository.store(&file_with(b"rows"), description, ANY_AGE, drop).unwrap();
}

fn admits(repository: &Repository, origin: &Origin) -> bool {
    repository.catalog().unwrap().check_origin(origin).is_ok()
}

#[test]
fn the_last_backup_that_names_a_cluster_chooses_the_owner() {
    let (repository, _) = repository(key(), 1000);
    let origins = [Origin::numbered(1), Origin::numbered(2), Origin::default()];
    let admitted = || origins.each_ref().map(|origin| admits(&repository, origin));
    store_from(&repository, &origins[2], 0);
    assert_eq!(admitted(), [true, true, true]);
    store_from(&repository, &origins[0], 1);
    assert_eq!(admitted(), [true, false, false]);
    store_from(&repository, &origins[2], 2);
    assert_eq!(admitted(), [true, false, false]);

    let mark = Some(Mark::new(2, 0, hour(3)));
    let base = Description { mark, time: hour(3), ..Description::default() };
    repository.store(&file_with(b"base"), base, ANY_AGE, drop).unwrap();
    assert_eq!(admitted(), [false, true, false]);
}

#[test]
fn a_cluster_that_is_founded_again_under_its_name_is_another_one() {
    let (repository, _) = repository(key(), 1000);
    let at = |progress| Origin { progress: Some(progress), ..Origin::numbered(1) };
    let empty = |progress| Origin { is_empty: true, ..at(progress) };
    store_from(&repository, &empty(0), 0);
    assert!(admits(&repository, &empty(0)));
    store_from(&repository, &at(7), 1);
    let admitted = [at(6), at(7), at(8), empty(8)].map(|origin| admits(&repository, &origin));
    assert_eq!(admitted, [false, true, true, false]);
}
