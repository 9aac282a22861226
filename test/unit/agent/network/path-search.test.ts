// Tests path MTU discovery on simulated paths: wide, silently narrow, lossy, broken, and repaired during the search.

import assert from "node:assert/strict";
import { test } from "node:test";
import { searchPathMtu } from "../../../../agent/network/path/mtu-search.ts";

function path(carries: (bytes: number, tries: number) => boolean): {
  readonly tried: number[];
  readonly tryPacket: (bytes: number) => Promise<boolean>;
} {
  const tried: number[] = [];
  return {
    tried,
    tryPacket: (bytes) => {
      tried.push(bytes);
      return Promise.resolve(carries(bytes, tried.length));
    },
  };
}

test("a path that carries the device's full MTU takes two packets", async () => {
  const { tried, tryPacket } = path(() => true);
  assert.equal(await searchPathMtu(tryPacket, 1_500), 1_500);
  assert.deepEqual(tried, [1_280, 1_500]);
});

test("finds a narrow path's exact MTU in few attempts, however large the device's is", async () => {
  for (const [full, width] of [
    [1_500, 1_404],
    [1_500, 1_499],
    [1_500, 1_280],
    [9_000, 1_500],
    [65_535, 8_951],
  ] as const) {
    const { tried, tryPacket } = path((bytes) => bytes <= width);
    assert.equal(await searchPathMtu(tryPacket, full), width);
    assert.ok(tried.length <= 60, `${tried.length} tries from ${full} to ${width}`);
  }
});

test("occasional packet loss does not lower the MTU", async () => {
  const { tryPacket } = path((_bytes, tries) => tries % 3 === 0);
  assert.equal(await searchPathMtu(tryPacket, 1_500), 1_500);
});

test("gives no result for a path that also loses small packets, or that changes during the search", async () => {
  assert.equal(await searchPathMtu(path((bytes) => bytes < 1_280).tryPacket, 1_500), undefined);
  for (const repairedAfter of [5, 8, 14])
    assert.equal(
      await searchPathMtu(path((bytes, tries) => tries > repairedAfter || bytes <= 1_300).tryPacket, 1_500),
      undefined,
    );
  assert.equal(await searchPathMtu(path((bytes, tries) => tries < 12 && bytes <= 1_400).tryPacket, 1_500), undefined);
});

test("a device MTU below the minimum path MTU is used unchanged", async () => {
  assert.equal(await searchPathMtu(path((bytes) => bytes <= 1_000).tryPacket, 1_000), 1_000);
});
