// Tests that sockets outlive the process that opened them, and that another process can get them back.

import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { closeSync, fstatSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { SocketHolder, copySocket, hasSocket } from "../../../native/index.ts";
import { bindSockets } from "../../../native/network/sockets.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { openSocket } from "../../support/agent/open-socket.ts";

function hold(logPath: string, onLost: () => void) {
  const fds = { udpFd: openSocket("udp"), tcpFd: openSocket("tcp") };
  const { tcpFd, udpFd: fd, udpPort: port } = bindSockets(fds, { address: "127.0.0.1" });
  const socket = { fd, inode: fstatSync(fd).ino };
  const echo = `const socket = require("node:dgram").createSocket("udp4").bind({ fd: ${fd} });
    socket.on("message", (bytes, from) => socket.send(bytes, from.port, from.address, () => process.exit()));`;
  const holder = SocketHolder.start({ fds: [fd], command: [process.execPath, "-e", echo], logPath, onLost });
  for (const each of [fd, tcpFd]) closeSync(each);
  return { holder, port, socket };
}

test("the program gets the socket, with a datagram that arrived while nobody read it", async (t) => {
  const dir = mkdtempSync(`${tmpdir()}/holder-`);
  const client = createSocket("udp4");
  t.after(() => client.close());
  t.after(() => rmSync(dir, { recursive: true }));
  const { holder, port } = hold(`${dir}/log`, () => assert.fail("the holder was lost"));
  await new Promise((resolve) => client.send("early", port, "127.0.0.1", resolve));
  holder.release();
  assert.equal(String((await once(client, "message", { signal: AbortSignal.timeout(30_000) }))[0]), "early");
});

test("a socket is copied only if it is the expected one, and a killed holder is reported", async () => {
  let isLost = false;
  const { holder, socket } = hold("/dev/null", () => (isLost = true));
  assert.equal(copySocket(holder.pid, { ...socket, inode: socket.inode + 1 }), undefined);
  const fd = copySocket(holder.pid, socket) ?? -1;
  assert.equal(fstatSync(fd).ino, socket.inode);
  closeSync(fd);
  assert.ok(hasSocket(holder.pid, socket));
  process.kill(holder.pid, "SIGKILL");
  await eventually(() => isLost || undefined);
  assert.deepEqual([hasSocket(holder.pid, socket), copySocket(holder.pid, socket)], [false, undefined]);
});
