// The server name is found in a real ClientHello however it is split, and bad input never throws.

import assert from "node:assert/strict";
import { Duplex } from "node:stream";
import { test } from "node:test";
import { connect } from "node:tls";
import { serverNameOf } from "../../../../../deploy/daemon/remote/client-hello.ts";

function helloFor(servername: string): Promise<Buffer> {
  return new Promise((resolve) => {
    const socket = new Duplex({ read: () => undefined, write: (bytes: Buffer) => resolve(Buffer.from(bytes)) });
    connect({ socket, servername });
  });
}

function inRecords(hello: Buffer, sizeBytes: number): Buffer {
  const records: Buffer[] = [];
  for (let at = 5; at < hello.length; at += sizeBytes) {
    const part = hello.subarray(at, at + sizeBytes);
    records.push(Buffer.from([22, 3, 1, part.length >> 8, part.length & 255]), part);
  }
  return Buffer.concat(records);
}

const hello = await helloFor("swarm-manager");

test("the name is known only once the whole message has arrived, in one record or several", async () => {
  for (const bytes of [hello, inRecords(hello, 200)]) {
    for (let length = 0; length < bytes.length; length++)
      assert.equal(serverNameOf(bytes.subarray(0, length)), undefined);
    assert.equal(serverNameOf(bytes), "swarm-manager");
  }
  assert.equal(serverNameOf(await helloFor("")), "");
});

test("other protocols and messages beyond the limits have no name", () => {
  assert.equal(serverNameOf(Buffer.from("G")), "");
  assert.equal(serverNameOf(Buffer.from([22, 3, 1, 255, 255])), "");
  assert.equal(serverNameOf(inRecords(hello, 1)), "");
});

test("no corrupt byte makes the parser throw", () => {
  for (const value of [0, 255])
    for (let at = 0; at < hello.length; at++)
      assert.doesNotThrow(() => serverNameOf(Buffer.from(hello).fill(value, at, at + 1)));
});
