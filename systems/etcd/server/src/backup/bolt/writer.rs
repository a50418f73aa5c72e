//! Writes a file of bbolt from front to back. A node is written after its children, so only one
//! node for each level of a tree is in memory.

use std::mem;

use super::{
    BRANCH, BUCKET_HEADER, ELEMENT, FREE_LIST, IS_BUCKET, LEAF, MAGIC, META, PAGE_HEADER, VERSION,
    meta_checksum,
};

/// The size of a page in bytes. bbolt reads it from the file, so it suits every machine.
const PAGE: usize = 4096;

/// The page of the list of free pages, which is empty. The trees follow it.
const FREE_LIST_PAGE: u64 = 2;

/// The rows of a leaf or the children of a branch: keys with values or with numbers of pages.
type Elements<T> = Vec<(Vec<u8>, T)>;

/// Writes the trees of a file, one bucket after the other. The pages of [`Layout::first_pages`]
/// belong before them.
pub struct Writer {
    /// The complete pages that the caller has not removed yet.
    pub bytes: Vec<u8>,
    /// The number of the next page.
    next: u64,
    buckets: Elements<u64>,
    /// The flags of all rows of the current tree.
    flags: u32,
    leaf: Elements<Vec<u8>>,
    leaf_size: usize,
    /// The nodes of the current tree that have no parent yet, by level. The leaves come first.
    levels: Vec<Elements<u64>>,
}

/// The facts about the trees that the first pages state.
#[derive(Clone, Copy)]
pub struct Layout {
    root: u64,
    pages: u64,
}

impl Writer {
    pub fn new() -> Writer {
        let (bytes, buckets, leaf, levels) = Default::default();
        let (next, leaf_size) = (FREE_LIST_PAGE + 1, PAGE_HEADER);
        Writer { bytes, next, buckets, flags: 0, leaf, leaf_size, levels }
    }

    /// Adds a row whose key is greater than all before it in its bucket.
    pub fn add(&mut self, key: Vec<u8>, value: Vec<u8>) {
        let size = ELEMENT + key.len() + value.len();
        // A leaf takes further pages until it wastes at most an eighth of them.
        let room = self.leaf_size.next_multiple_of(PAGE);
        if self.leaf_size + size > room && room - self.leaf_size <= room / 8 {
            self.write_leaf();
        }
        self.leaf_size += size;
        self.leaf.push((key, value));
    }

    /// Makes the rows since the last bucket a bucket with this name.
    pub fn end_bucket(&mut self, name: &[u8]) {
        let root = self.end_tree();
        self.buckets.push((name.to_vec(), root));
    }

    /// Writes the tree of the buckets, which is the last one.
    pub fn finish(&mut self) -> Layout {
        self.buckets.sort();
        self.flags = IS_BUCKET;
        for (name, root) in mem::take(&mut self.buckets) {
            let mut header = root.to_le_bytes().to_vec();
            header.resize(BUCKET_HEADER, 0);
            self.add(name, header);
        }
        Layout { root: self.end_tree(), pages: self.next }
    }

    /// Writes all remaining nodes of the current tree, and returns the page of its root.
    fn end_tree(&mut self) -> u64 {
        self.write_leaf();
        let mut level = 0;
        loop {
            match mem::take(&mut self.levels[level]) {
                root if root.len() == 1 => return root[0].1,
                children => self.write_branch(level, children),
            }
            level += 1;
        }
    }

    fn write_leaf(&mut self) {
        let rows = mem::take(&mut self.leaf);
        self.leaf_size = PAGE_HEADER;
        let mut offsets = Offsets(rows.len() * ELEMENT);
        let elements = Vec::from_iter(rows.iter().map(|(key, value)| {
            let offset = offsets.next(key.len() + value.len());
            [self.flags, offset, key.len() as u32, value.len() as u32]
        }));
        let content = Vec::from_iter(rows.iter().flat_map(|(key, value)| [&key[..], value]));
        let page = self.write_node(LEAF, &elements, &content);
        self.add_node(0, rows.into_iter().next().unwrap_or_default().0, page);
    }

    /// Writes the parent of nodes of this level.
    fn write_branch(&mut self, level: usize, mut children: Elements<u64>) {
        let mut offsets = Offsets(children.len() * ELEMENT);
        let elements = children.iter().map(|(key, page)| {
            [offsets.next(key.len()), key.len() as u32, *page as u32, (page >> 32) as u32]
        });
        let keys = Vec::from_iter(children.iter().map(|(key, _)| &key[..]));
        let page = self.write_node(BRANCH, &Vec::from_iter(elements), &keys);
        self.add_node(level + 1, children.swap_remove(0).0, page);
    }

    /// Writes a node with these elements, followed by their content. Returns its first page.
    fn write_node(&mut self, kind: u16, elements: &[[u32; 4]], content: &[&[u8]]) -> u64 {
        let size: usize = content.iter().map(|bytes| bytes.len()).sum();
        let pages = (PAGE_HEADER + elements.len() * ELEMENT + size).div_ceil(PAGE);
        let end = self.bytes.len() + pages * PAGE;
        self.bytes.extend(page_header(self.next, kind, elements.len(), pages));
        self.bytes.extend(elements.as_flattened().iter().flat_map(|number| number.to_le_bytes()));
        content.iter().for_each(|bytes| self.bytes.extend_from_slice(bytes));
        self.bytes.resize(end, 0);
        self.next += pages as u64;
        self.next - pages as u64
    }

    /// Notes a node with its first key. bbolt needs two children in every branch, so a full branch
    /// leaves two nodes for the next one.
    fn add_node(&mut self, level: usize, key: Vec<u8>, page: u64) {
        self.levels.resize_with(self.levels.len().max(level + 1), Vec::new);
        let nodes = &mut self.levels[level];
        let size: usize = nodes.iter().map(|(key, _)| ELEMENT + key.len()).sum();
        nodes.push((key, page));
        if PAGE_HEADER + size > PAGE && nodes.len() >= 4 {
            let children = nodes.drain(..nodes.len() - 2).collect();
            self.write_branch(level, children);
        }
    }
}

/// The distance from the next element of a node to its key.
struct Offsets(usize);

impl Offsets {
    /// Returns that distance for an element whose key and value have this size.
    fn next(&mut self, size: usize) -> u32 {
        let offset = self.0;
        self.0 = offset + size - ELEMENT;
        offset as u32
    }
}

impl Layout {
    /// Returns the size of the file in bytes.
    pub fn size(self) -> u64 {
        self.pages * PAGE as u64
    }

    /// Returns the two meta pages and the list of free pages.
    pub fn first_pages(self) -> Vec<u8> {
        let mut bytes = Vec::new();
        for page in 0..FREE_LIST_PAGE {
            let (flags, counter, transaction) = (0, 0, 2 + page);
            let small = [MAGIC, VERSION, PAGE as u32, flags].map(u32::to_le_bytes);
            let large = [self.root, counter, FREE_LIST_PAGE, self.pages, transaction];
            let fields =
                [small.as_flattened(), large.map(u64::to_le_bytes).as_flattened()].concat();
            bytes.extend(page_header(page, META, 0, 1));
            bytes.extend(&fields);
            bytes.extend(meta_checksum(&fields).to_le_bytes());
            bytes.resize(bytes.len().next_multiple_of(PAGE), 0);
        }
        bytes.extend(page_header(FREE_LIST_PAGE, FREE_LIST, 0, 1));
        bytes.resize(bytes.len().next_multiple_of(PAGE), 0);
        bytes
    }
}

fn page_header(page: u64, kind: u16, elements: usize, pages: usize) -> Vec<u8> {
    let (elements, further) = (elements as u16, pages as u32 - 1);
    [&page.to_le_bytes()[..], &kind.to_le_bytes(), &elements.to_le_bytes(), &further.to_le_bytes()]
        .concat()
}
