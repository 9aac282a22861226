// Messages to a service manager arrive at sockets with and without a file, and nobody ever waits for a reader.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { sdNotify } from "../../../native/notify.ts";
import { NotifySocket } from "../../support/notify-socket.ts";

/** More than any kernel keeps for a reader that does not read. */
const MESSAGES_MAX = 100_000;

function withFolder(body: (folder: string) => void): void {
  const folder = mkdtempSync(join(tmpdir(), "tsswarm-notify-"));
  try {
    body(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

test("a message arrives at a socket by its path, and at one that has no file", () => {
  withFolder((folder) => {
    for (const name of [join(folder, "notify"), `@tsswarm-test-${process.pid}`]) {
      const reader = new NotifySocket(name);
      try {
        assert.equal(sdNotify(name, "READY=1\nSTATUS=ü"), true);
        assert.equal(reader.read(), "READY=1\nSTATUS=ü");
        assert.equal(reader.read(), undefined);
      } finally {
        reader.close();
      }
    }
  });
});

test("a reader that does not read holds nobody up: messages are dropped, and the sender is told", () => {
  withFolder((folder) => {
    const name = join(folder, "notify");
    const reader = new NotifySocket(name);
    try {
      let sent = 0;
      while (sent < MESSAGES_MAX && sdNotify(name, "WATCHDOG=1")) sent += 1;
      assert.ok(sent > 0 && sent < MESSAGES_MAX, `${sent} messages were taken`);
    } finally {
      reader.close();
    }
  });
});

test("a socket that is not there, or can be none, is refused by its name", () => {
  assert.throws(() => sdNotify("/nowhere/notify", "READY=1"), /cannot send to the socket \/nowhere\/notify: .*ENOENT/);
  for (const name of ["vsock:2:1", "notify", "@", `/${"x".repeat(107)}`, `@${"x".repeat(108)}`])
    assert.throws(() => sdNotify(name, "READY=1"), { code: "InvalidArgument", message: /invalid unix socket/ });
});
