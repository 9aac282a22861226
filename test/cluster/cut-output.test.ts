// A connection that is cut between two frames of a command's output looks like the end of that output.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { after, test } from "node:test";
import { linkSockets } from "../../proto/base/socket-links.ts";
import { openStandaloneNode } from "./support/standalone-node.ts";

const { api, lab } = await openStandaloneNode("cut");
const IMAGE = "tsswarm/demo:1";
const SCRIPT = ["sh", "-c", "echo $((111 * 3)); sleep 0.2; echo rest"];

// Drops what follows the script's first line, and closes the connection when the daemon does.
const proxy = createServer({ allowHalfOpen: true }, (client) => {
  const daemon = connect(api.socketPath);
  let isCut = false;
  client.on("error", () => undefined).pipe(daemon.on("error", () => undefined));
  daemon.on("close", () => client.end());
  daemon.on("data", (piece: Buffer) => {
    if (!isCut) client.write(piece);
    isCut ||= piece.includes("\x04333\n");
  });
});
const path = `${lab.scratch}/proxy.sock`;
await once(proxy.listen(path), "listening");
linkSockets({ rpc: path, api: path });
after(() => void proxy.close());
await lab.run("run", "-d", "--name", "idle", IMAGE, "sleep", "600");

for (const words of [
  ["exec", "idle", ...SCRIPT],
  ["run", "--rm", IMAGE, ...SCRIPT],
])
  test(`${words[0]} fails if it misses output, although the command succeeds`, async () => {
    assert.deepEqual(await lab.tsswarm("m1", words), { code: 0, stdout: "333\nrest\n", stderr: "" });
    const { code, stderr, stdout } = await lab.tsswarm("m1", ["-H", path, ...words]);
    assert.equal(stdout, "333\n");
    assert.notEqual(code, 0);
    assert.match(stderr, /connection to the daemon was lost/);
  });
