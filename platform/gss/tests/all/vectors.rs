//! The test vectors of RFC 3962, appendix B, and of RFC 8009, appendix A.

use gss::crypto::{Key, KeyKind};

use crate::logins::entropy;

fn hex(text: &str) -> Vec<u8> {
    let byte = |at| u8::from_str_radix(&text[at..at + 2], 16).unwrap();
    (0..text.len()).step_by(2).map(byte).collect()
}

const SHA256_KEY: &str = "3705d96080c17728a0e800eab6e0d23c";
const SHA384_KEY: &str = "6d404d37faf79f9df0d33568d320669800eb4836472ea8a026d16b7182460c52";

#[test]
fn passwords_give_the_keys_of_rfc_3962() {
    for (kind, rounds, key) in [
        (KeyKind::Aes128Sha1, 1, "42263c6e89f4fc28b8df68ee09799f15"),
        (
            KeyKind::Aes256Sha1,
            1,
            "fe697b52bc0d3ce14432ba036a92e65bbb52280990a2fa27883998d72af30161",
        ),
        (
            KeyKind::Aes256Sha1,
            2,
            "a2e16d16b36069c135d5e9d2e25f896102685618b95914b467c67622225824ff",
        ),
        (
            KeyKind::Aes256Sha1,
            1200,
            "55a6ac740ad17b4846941051e1e8b0a7548d93b0ab30a8bc3ff16280382b8c2a",
        ),
    ] {
        let found = Key::stretched(kind, b"password", b"ATHENA.MIT.EDUraeburn", rounds);
        assert_eq!(found.bytes(), hex(key), "{kind:?}, {rounds} rounds");
    }
}

#[test]
fn passwords_give_the_keys_of_rfc_8009() {
    let salt = [&hex("10df9dd783e5bc8acea1730e74355f61")[..], b"ATHENA.MIT.EDUraeburn"].concat();
    for (kind, key) in [
        (KeyKind::Aes128Sha2, "089bca48b105ea6ea77ca5d2f39dc5e7"),
        (KeyKind::Aes256Sha2, "45bd806dbf6a833a9cffc1c94589a222367a79bc21c413718906e9f578a78467"),
    ] {
        assert_eq!(Key::from_password(kind, b"password", &salt).bytes(), hex(key), "{kind:?}");
    }
}

/// Each plaintext counts from zero. With the confounder, they end in, at and after a block's end.
#[test]
fn ciphertexts_are_those_of_rfc_8009() {
    let short = Key::new(KeyKind::Aes128Sha2, &hex(SHA256_KEY)).unwrap();
    let long = Key::new(KeyKind::Aes256Sha2, &hex(SHA384_KEY)).unwrap();
    for (key, length, confounder, cipher, tag) in [
        (
            short,
            0,
            "7e5895eaf2672435bad817f545a37148",
            "ef85fb890bb8472f4dab20394dca781d",
            "ad877eda39d50c870c0d5a0a8e48c718",
        ),
        (
            short,
            6,
            "7bca285e2fd4130fb55b1a5c83bc5b24",
            "84d7f30754ed987bab0bf3506beb09cfb55402cef7e6",
            "877ce99e247e52d16ed4421dfdf8976c",
        ),
        (
            short,
            16,
            "56ab21713ff62c0a1457200f6fa9948f",
            "3517d640f50ddc8ad3628722b3569d2ae07493fa8263254080ea65c1008e8fc2",
            "95fb4852e7d83e1e7c48c37eebe6b0d3",
        ),
        (
            long,
            0,
            "f764e9fa15c276478b2c7d0c4e5f58e4",
            "41f53fa5bfe7026d91faf9be959195a0",
            "58707273a96a40f0a01960621ac612748b9bbfbe7eb4ce3c",
        ),
        (
            long,
            21,
            "763e65367e864f02f55153c7e3b58af1",
            "40013e2df58e8751957d2878bcd2d6fe101ccfd556cb1eae79db3c3ee86429f2b2a602ac86",
            "fef6ecb647d6295fae077a1feb517508d2c16b4192e01f62",
        ),
    ] {
        let (plain, expected) = (Vec::from_iter(0..length), [hex(cipher), hex(tag)].concat());
        assert_eq!(key.cipher(2).encrypt(hex(confounder).try_into().unwrap(), &plain), expected);
        assert_eq!(key.cipher(2).decrypt(&expected), Some(plain));
    }
    let plain = Vec::from_iter(0..21);
    assert_eq!(short.checksum(2, &plain).value, hex("d78367186643d67b411cba9139fc1dee"));
    let sum = "45ee791567eefca37f4ac1e0222de80d43c3bfa06699672a";
    assert_eq!(long.checksum(2, &plain).value, hex(sum));
}

#[test]
fn a_changed_byte_or_another_use_is_noticed() {
    for kind in KeyKind::ALL {
        let (key, plain) = (entropy("key").key(kind), b"seventeen letters");
        let sealed = key.cipher(2).encrypt([7; 16], plain);
        assert_eq!(key.cipher(2).decrypt(&sealed).unwrap(), plain);
        assert_eq!(key.cipher(3).decrypt(&sealed), None);
        for at in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[at] ^= 0x10;
            assert_eq!(key.cipher(2).decrypt(&changed), None, "{kind:?}, byte {at}");
            assert_eq!(key.cipher(2).decrypt(&sealed[..at]), None);
        }
    }
}
