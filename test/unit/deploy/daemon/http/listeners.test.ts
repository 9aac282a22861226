// Tests the Docker API's listeners and their access control.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { chmodSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { type Socket, connect } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import { promisify } from "node:util";
import { json } from "../../../../../deploy/daemon/http/server/response.ts";
import type { Routes } from "../../../../../deploy/daemon/http/route.ts";
import { parseDaemonOptions } from "../../../../../deploy/daemon/settings/options.ts";
import { makeClusterCa } from "../../../../support/manager/cluster-ca.ts";
import { RawConnection } from "../../../../support/servers/raw-connection.ts";
import { testAsRoot } from "../../../../support/root.ts";
import { folderOf, served } from "./served.ts";

const ROUTES: Routes = { "GET /hello": ({ caller }) => json(["hello", caller]) };
/** A loopback address that no other test process uses. */
const AT = { host: `127.${64 + (process.pid >> 16)}.${(process.pid >> 8) & 255}.${process.pid & 255}`, port: 23_760 };
const HOST = ["-H", `tcp://${AT.host}:${AT.port}`];

async function answerOn(socket: Socket, header = ""): Promise<string> {
  const connection = new RawConnection(socket);
  socket.write(`GET /hello HTTP/1.1\r\n${header}Connection: close\r\n\r\n`);
  await connection.ended;
  return connection.text;
}

test("the flags specify sockets and ports, and allow a plain port only on loopback", () => {
  const parsed = (line: string) => parseDaemonOptions(line.split(" ")).api;
  assert.deepEqual(parsed("-H unix:///a.sock").sockets, ["/run/tsswarm/docker.sock", "/a.sock"]);
  assert.deepEqual(parsed("--socket /run/tsswarmd.sock").sockets, ["/run/tsswarmd-docker.sock"]);
  assert.deepEqual(parsed("-H tcp://localhost").ports, [{ host: "127.0.0.1", port: 2375 }]);
  assert.deepEqual(parsed("-H tcp://[::] --tlsverify").ports, [{ host: "::", port: 2376 }]);
  assert.deepEqual(parsed("-H=0.0.0.0:7 --tlsverify").ports, [{ host: "0.0.0.0", port: 7 }]);
  assert.throws(() => parsed("-H tcp://0.0.0.0:2375"), /cannot serve the Docker API on 0.0.0.0 without TLS/);
  assert.throws(() => parsed("-H tcp://0.0.0.0 --tls"), /requires --tlsverify/);
  assert.throws(() => parsed("-H tcp://127.example:1"), /invalid -H/);
  assert.throws(() => parsed("--docker-socket here"), /absolute path/);
});

testAsRoot("the socket is root's or a group's, and takes the place of nothing that matters", async (t) => {
  const path = join(folderOf(t), "api.sock");
  const own = (await served(t, ROUTES)).api.socketPath;
  assert.equal(statSync(own).mode & 0o777, 0o600);
  await assert.rejects(served(t, ROUTES, ["--docker-socket", own]), /another daemon is listening/);
  mkdirSync(path);
  await served(t, ROUTES, ["--docker-socket", path, "-H", `unix://${path}`, "--docker-group", "4242"]);
  assert.deepEqual([statSync(path).mode & 0o777, statSync(path).gid], [0o660, 4242]);
  writeFileSync(`${path}.txt`, "mine");
  await assert.rejects(served(t, ROUTES, ["--docker-socket", `${path}.txt`]), /is not a socket/);
  assert.equal(readFileSync(`${path}.txt`, "utf8"), "mine");
  await assert.rejects(served(t, ROUTES, ["--docker-group", "no-such-group"]), /no such group/);
  await assert.rejects(served(t, ROUTES, ["-H", "fd://"]), /systemd passed no socket/);
});

testAsRoot("a client of the socket is known by its user", async (t) => {
  const dir = folderOf(t);
  const path = join(dir, "api.sock");
  chmodSync(dir, 0o755);
  await served(t, ROUTES, ["--docker-socket", path, "--docker-group", "4242"]);
  const askAs = async (uid: number) =>
    (await promisify(execFile)("curl", ["-s", "--unix-socket", path, "http://localhost/hello"], { uid, gid: 4242 }))
      .stdout;
  assert.match(await askAs(65_534), /"user":"nobody"/);
  assert.match(await askAs(54_321), /"user":"uid 54321"/);
});

test("a plain port serves programs but rejects web pages", async (t) => {
  await served(t, ROUTES, HOST);
  assert.match(await answerOn(connect(AT)), /"hello".*"somebody at 127\./);
  assert.match(await answerOn(connect(AT), "Origin: null\r\n"), / 403 /);
  await assert.rejects(served(t, ROUTES, HOST), /address already in use/);
});

test("with --tlsverify only clients certified by the CA get a response", async (t) => {
  const [ca, otherCa] = [await makeClusterCa({ seed: 1 }), await makeClusterCa({ seed: 2 })];
  const own = await ca.certify({ role: "manager" });
  const [client, stranger] = [await ca.certify({ role: "worker" }), await otherCa.certify({ role: "worker" })];
  const dir = folderOf(t);
  const serve = (tlskey: string) => {
    const files = Object.entries({ tlscacert: own.caPem, tlscert: own.certPem, tlskey });
    for (const [flag, pem] of files) writeFileSync(join(dir, flag), `\uFEFF${pem.replaceAll("\n", "\r\n")}`);
    return served(t, ROUTES, [...HOST, "--tlsverify", ...files.map(([flag]) => `--${flag}=${join(dir, flag)}`)]);
  };
  await assert.rejects(serve("nothing"), /--tlskey .* must be a key/);
  await assert.rejects(serve(client.keyPem), /does not match --tlscert/);
  await serve(own.keyPem);
  const answerTo = (who: ConnectionOptions) =>
    answerOn(connectTls({ ...AT, ...who, ca: own.caPem, checkServerIdentity: () => undefined }));
  assert.equal(await answerTo({}), "");
  assert.equal(await answerTo({ cert: stranger.certPem, key: stranger.keyPem }), "");
  assert.doesNotMatch(await answerOn(connect(AT)), /HTTP/);
  assert.match(await answerTo({ cert: client.certPem, key: client.keyPem }), /"hello".*"\w+ \(certificate\)"/);
});
