// Fuzzes the tar reader. It must keep its promises about entries, and give the same result for any chunk size.

import assert from "node:assert/strict";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { TAR_BLOCK, type TarEntry } from "../../native/tar/tar-entry.ts";
import { TarReader } from "../../native/tar/tar-reader.ts";
import { padToBlock, tarHeader, withChecksum } from "../../proto/base/tar-blocks.ts";
import { type Target, unlessRejected } from "./mutate.ts";

const data = Buffer.from("helloworld");
const FILE = { path: "dir/file", data };

function oldSparseFile(): Buffer {
  const header = tarHeader({ path: "sparse", type: "S", size: data.length });
  header.write("ustar  \0", 257, "latin1");
  header.write("00000001750\x0000000000012", 386, "latin1");
  header.write("00000004064", 483, "latin1");
  return Buffer.concat([withChecksum(header), padToBlock(data)]);
}

export const tar: Target = {
  samples: [
    writeTar([{ path: "dir/", type: "5" }, FILE]),
    writeTar([{ path: "link", type: "2", linkPath: "x".repeat(120) }]),
    writeTar([{ path: "device", type: "3" }]),
    writeTar([{ path: "././@LongLink", type: "L", data: Buffer.from("long/name\0") }, FILE]),
    writeTar([{ path: "global", type: "g", data: Buffer.from("12 uid=1000\n") }, FILE]),
    writeTar([{ ...FILE, pax: { mtime: "1700000000.5", size: "10", gid: "7", "SCHILY.xattr.user.a": "b" } }]),
    writeTar([{ ...FILE, pax: { "GNU.sparse.map": "1000,5,2000,5", "GNU.sparse.size": "2100" } }]),
    writeTar([
      {
        path: "sparse",
        data: Buffer.concat([padToBlock(Buffer.from("2\n1000\n5\n2000\n5\n")), data]),
        pax: { "GNU.sparse.major": "1", "GNU.sparse.name": "real", "GNU.sparse.realsize": "2100" },
      },
    ]),
    oldSparseFile(),
  ],
  tokens: [
    ...["\0", "\x80", "\xff", " ", "\n", "=", ",", "-", ".", "/", "..", "0", "1", "9", "S", "x", "g", "L", "K"],
    ...["77777777777", "\x80\0\0\0\0\x1f\xff\xff\xff\xff\xff\xff", "\xff".repeat(8), "ustar  \0", "tar\0"],
    ...["8 path=\n", "10 size=0\n", "10 uid=-1\n", "13 linkpath=\n", "23 GNU.sparse.offset=1\n", "14 mtime=-1.5\n"],
  ],
  check(input) {
    for (let at = 0; at + TAR_BLOCK <= input.length; at += TAR_BLOCK)
      if (input.toString("latin1", at + 257, at + 262) === "ustar") withChecksum(input.subarray(at, at + TAR_BLOCK));
    const [whole, chunked] = [input.length, 333].map((step) => unlessRejected(() => read(input, step)));
    assert.deepEqual(chunked, whole);
  },
};

function read(archive: Buffer, step: number): readonly TarEntry[] {
  const entries: TarEntry[] = [];
  let current: { readonly entry: TarEntry; end: number } | undefined;
  const reader = new TarReader({
    entry(entry) {
      assert.equal(current, undefined);
      assert.ok(entry.path !== "" && !`${entry.path}${entry.linkPath}`.includes("\0"), "a name is empty or has a NUL");
      for (const number of [entry.sizeBytes, entry.uid, entry.gid, entry.mode, entry.deviceMajor, entry.deviceMinor])
        assert.ok(Number.isSafeInteger(number) && number >= 0, `${number} is out of range`);
      current = { entry, end: 0 };
    },
    data(bytes, position) {
      assert.ok(current !== undefined && position >= current.end, "data overlaps");
      current.end = position + bytes.length;
      assert.ok(current.end <= current.entry.sizeBytes, "data exceeds the file");
    },
    end() {
      assert.ok(current !== undefined && (current.entry.sparse || current.end === current.entry.sizeBytes));
      entries.push(current.entry);
      current = undefined;
    },
  });
  for (let at = 0; at < archive.length; at += step) reader.push(archive.subarray(at, at + step));
  reader.finish();
  assert.equal(current, undefined, "the archive ended inside an entry");
  return entries;
}
