//! The fuzz target, with inputs in which small numbers and the words of exports are frequent.

use model::Random;

#[test]
fn random_calls_and_lines_cause_no_panic() {
    let words =
        ["/a", " ", "\\", "\n", "*", "[a-", "]", "(", "rw", ",", ")", "@", "-", "\"", "a", "#"];
    for seed in 0..200 {
        let mut random = Random::new(seed);
        let mut calls = Vec::new();
        let mut line = String::from("/ ");
        for _ in 0..20 {
            calls.extend([254, random.below(254) as u8, random.below(254) as u8]);
            for _ in 0..random.below(24) {
                calls.extend([0, 0, 0, [0, 0, 0, 1, 1, 2, 4, 97][random.below(8) as usize]]);
            }
        }
        (0..random.below(8)).for_each(|_| line += words[random.below(16) as usize]);
        nfs::lab::fuzz(&calls);
        nfs::lab::fuzz(line.as_bytes());
    }
}
