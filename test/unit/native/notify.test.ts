// Tests that service manager notifications reach path and abstract sockets, and never block on the reader.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { sdNotify } from "../../../native/notify.ts";
import { NotifySocket } from "../../support/servers/notify-socket.ts";

/** More than any kernel queues for a stalled reader. */
const MESSAGES_MAX = 100_000;

function withFolder(body: (folder: string) => void): void {
  const folder = mkdtempSync(join(tmpdir(), "tsswarm-notify-"));
  try {
    body(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

test("a message reaches both a path socket and an abstract socket", () => {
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

test("a stalled reader does not block: messages are dropped and the sender is told", () => {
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

test("the error for a missing or invalid socket names it", () => {
  assert.throws(() => sdNotify("/nowhere/notify", "READY=1"), /cannot send to the socket \/nowhere\/notify: .*ENOENT/);
  for (const name of ["vsock:2:1", "notify", "@", `/${"x".repeat(107)}`, `@${"x".repeat(108)}`])
    assert.throws(() => sdNotify(name, "READY=1"), { code: "InvalidArgument", message: /invalid unix socket/ });
});
