// URLs and git repositories as ADD sources and as contexts, served by a test server on loopback.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { type IncomingMessage, type ServerResponse, createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { createSecureContext } from "node:tls";
import { gzipSync } from "node:zlib";
import type { SshAgent } from "../../agent/builder/types.ts";
import { isNodeLocal } from "../../agent/image/registry/address-rule.ts";
import { Certificates } from "../../agent/image/registry/certificates.ts";
import { makeCertificates } from "../support/registry/certificates.ts";
import { startSshd } from "../support/servers/sshd.ts";
import { access, copied, copy, dateOf, scratch, tarOf } from "../build/support/copying.ts";

const REPOSITORY = join(scratch, "r.git");
const [HOST, OTHER] = [await serve(), await serve()];
const BASE = `http://${HOST}`;
/** Stands for an address that only the node can reach. */
const INNER = await serve("127.0.0.2");
let innerRequests = 0;
const { caPem, server: pair } = await makeCertificates();
const SECURE = `https://${await serve("127.0.0.1", { isTls: true })}`;
writeFileSync((process.env["GIT_SSL_CAINFO"] = join(scratch, "ca.pem")), caPem);
const REDIRECTS: Readonly<Record<string, string>> = {
  "/near": "/login",
  "/far": `http://${OTHER}/login`,
  "/loop": "/loop",
  "/inner": `http://${INNER}/plain`,
  "/inner.git/info/refs?service=git-upload-pack": `http://${INNER}/r.git/info/refs?service=git-upload-pack`,
  "/down": `http://${HOST}/plain`,
  "/down.git/info/refs?service=git-upload-pack": `http://${HOST}/r.git/info/refs?service=git-upload-pack`,
  "/local": `file://${scratch}`,
};

async function serve(address = "127.0.0.1", { isTls = false } = {}): Promise<string> {
  const server = isTls ? createTlsServer({ cert: pair.certPem, key: pair.keyPem }) : createServer();
  server
    .on("request", (request: IncomingMessage, response: ServerResponse) => void answer(request, response))
    .listen(0, address);
  await once(server, "listening");
  after(() => server.close().closeAllConnections());
  return `${address}:${(server.address() as AddressInfo).port}`;
}

async function answer(request: IncomingMessage, response: ServerResponse): Promise<unknown> {
  const { url = "" } = request;
  const login = atob(request.headers.authorization?.slice("Basic ".length) ?? "");
  if (request.headers.host === INNER) innerRequests += 1;
  if (url in REDIRECTS) return response.writeHead(302, { location: REDIRECTS[url] }).end();
  if (url.startsWith("/stalls")) return undefined;
  if (url.startsWith("/private") && !login.endsWith(":sesame")) return response.writeHead(403).end();
  if (url === "/login") return response.end(login);
  if (url === "/a.tgz") return response.end(gzipSync(tarOf({ inner: { data: Buffer.from("1"), mtimeS: 9 } })));
  if (url === "/short") return response.writeHead(200, { "content-length": 9 }).write("a", () => response.destroy());
  if (!url.includes(".git/"))
    return response.writeHead(200, { "last-modified": new Date(7_000).toUTCString() }).end("text");
  const isFirst = request.method === "GET";
  response.setHeader("content-type", `application/x-git-upload-pack-${isFirst ? "advertisement" : "result"}`);
  const words = ["upload-pack", "--stateless-rpc", ...(isFirst ? ["--advertise-refs"] : []), REPOSITORY];
  return response.end(
    execFileSync("git", words, { input: await buffer(request), env: { ...process.env, GIT_PROTOCOL: "version=2" } }),
  );
}

function git(line: string, input = ""): string {
  const words = [`--git-dir=${REPOSITORY}`, "-c", "user.name=t", "-c", "user.email=t@example.com", ...line.split(" ")];
  return execFileSync("git", words, { input, encoding: "utf8" }).trim();
}

const blob = (text: string, mode = "100644"): string => `${mode} blob ${git("hash-object -w --stdin", text)}`;
const tree = (entries: Readonly<Record<string, string>>): string =>
  `040000 tree ${git(
    "mktree",
    Object.entries(entries)
      .map(([name, object]) => `${object}\t${name}\n`)
      .join(""),
  )}`;

function commit(ref: string, root: string): string {
  const id = git(`commit-tree -m m ${root.slice(-40)}`);
  git(`update-ref refs/${ref} ${id}`);
  return id;
}

git("init -q --bare -b main");
const V1 = commit("tags/v1", tree({ a: blob("1") }));
commit("heads/main", tree({ a: blob("2"), d: tree({ run: blob("x", "100755") }), out: blob(scratch, "120000") }));

test("a URL becomes a file with mode 600 and the server's time, and is unpacked only on request", async () => {
  const { entries } = await copy(`ADD ${BASE}/d/a%20b?x=1 /`);
  assert.partialDeepStrictEqual(entries, [{ path: "a b", mode: 0o600, mtimeNs: 7_000_000_000n }]);
  assert.equal(await copied(`ADD ${BASE}/ ${BASE}/..%2f..%2fup /d/`), "d/ d/__unnamed__=text d/up=text");
  assert.equal(await copied(`ADD ${BASE}/a.tgz /`, { chmod: "644" }, access), "a.tgz(644 0:0)");
  assert.equal(await copied(`ADD ${BASE}/a.tgz /`, { unpack: true }), "inner=1");
});

test("--checksum is checked", async () => {
  const checksum = `sha256:${hash("sha256", "text")}`;
  assert.equal(await copied(`ADD ${BASE}/a /`, { checksum }), "a=text");
  await assert.rejects(copy(`ADD ${BASE}/a.tgz /`, { checksum }), /digest mismatch/);
  await assert.rejects(copy(`ADD ${BASE}/a /`, { checksum: "md5:1" }), /invalid --checksum/);
  await assert.rejects(copy("ADD a /", { checksum }), /which must be a URL/);
  assert.equal(await copied(`ADD ${BASE}/r.git#v1 /`, { checksum: V1.slice(0, 8) }), "a=1");
  await assert.rejects(copy(`ADD ${BASE}/r.git /`, { checksum: V1 }), /expected checksum to match/);
});

test("credentials go only to their own server and appear in no message", async () => {
  assert.equal(await copied(`ADD http://me:p%40w@${HOST}/near http://me:pw@${HOST}/far /`), "far near=me:p@w");
  for (const path of ["private", "private.git", "loop", "local", "short"])
    await assert.rejects(copy(`ADD http://me:hidden@${HOST}/${path} /`), /^SwarmError(?!.*hidden).*xxxxx@/s);
});

test("checks out a branch, tag or commit, as a whole or one subdirectory", async () => {
  assert.equal(await copied(`ADD ${BASE}/r.git /`), `a=2 d/ d/run=x out->${scratch}`);
  assert.equal(await copied(`ADD ${BASE}/r.git#main:d /`, {}, access), "run(755 0:0)");
  for (const ref of [V1, V1.slice(0, 10)]) assert.equal(await copied(`ADD ${BASE}/r.git#${ref} /`), "a=1");
  await assert.rejects(copy(`ADD ${BASE}/r.git#none /`), /find remote ref none/);
  await assert.rejects(copy(`ADD ${BASE}/r.git#:out /`), /has no directory "out"/);
  await assert.rejects(copy(`ADD ${BASE}/r.git#--all /`), /invalid git ref/);
});

test("a kept .git has the tag and no credentials", async () => {
  const line = `ADD http://me:sesame@${HOST}/private.git#v1 /`;
  const kept = await copied(line, { keepGitDir: true });
  assert.ok(kept.includes(`.git/refs/tags/v1=${V1}`) && !kept.includes("sesame"));
  assert.equal((await copy(line, { keepGitDir: true })).key, (await copy(line, { keepGitDir: true })).key);
});

test("fetches submodules with the build's token, and never from the node's disk", async () => {
  const secret = (id: string): Promise<Buffer | undefined> =>
    Promise.resolve(id === `GIT_AUTH_TOKEN.${new URL(SECURE).host}` ? Buffer.from("sesame\r\n") : undefined);
  for (const [name, url] of Object.entries({ near: "../private2.git", disk: REPOSITORY }))
    commit(
      `heads/${name}`,
      tree({ ".gitmodules": blob(`[submodule "s"]\npath=s\nurl=${url}\n`), s: `160000 commit ${V1}` }),
    );
  assert.equal(await copied(`ADD ${SECURE}/private.git#near:s /`, { secret }), "a=1");
  await assert.rejects(copy(`ADD ${BASE}/r.git#disk /`), /'file' not allowed/);
});

test("rejects a repository of a billion files before checkout", async () => {
  let level = blob("x".repeat(2 ** 20));
  for (let depth = 0; depth < 3; depth++) {
    const inner = level;
    level = tree(Object.fromEntries(Array.from({ length: 1_000 }, (_, name) => [name, inner])));
  }
  commit("heads/bomb", level);
  await assert.rejects(copy(`ADD ${BASE}/r.git#bomb /`), /more than a million files/);
});

test("an SSH server's key must be in the client's known hosts", async (t) => {
  const keyOf = (name: string): string => {
    execFileSync("ssh-keygen", ["-q", "-t", "ed25519", "-N", "", "-f", join(scratch, name)]);
    return readFileSync(join(scratch, `${name}.pub`), "utf8");
  };
  const [right, wrong] = [keyOf("host-key"), keyOf("other-key")];
  const free = createServer().listen(0, "127.0.0.1");
  await once(free, "listening");
  const { port } = free.address() as AddressInfo;
  await once(free.close(), "close");
  const options = [
    `ListenAddress=127.0.0.1:${port}`,
    `HostKey=${scratch}/host-key`,
    "AuthorizedKeysFile=none",
    "PidFile=none",
  ];
  t.after(await startSshd({ dir: scratch, options }));
  const ssh = (): Promise<SshAgent> => Promise.resolve(() => Promise.resolve());
  const fetch = (key?: string) => {
    const known = key === undefined ? undefined : Buffer.from(`[127.0.0.1]:${port} ${key}`);
    const secret = (id: string) => Promise.resolve(id === "GIT_KNOWN_HOSTS" ? known : undefined);
    return copy(`ADD ssh://git@127.0.0.1:${port}/r /`, { secret, ssh });
  };
  for (const key of [undefined, wrong])
    await assert.rejects(fetch(key), /Host key verification failed.*GIT_KNOWN_HOSTS/s);
  // The server is accepted, and then rejects the user, whose agent has no keys.
  await assert.rejects(fetch(right), /Permission denied/);
});

test("git's ssh is given the client's agent", async () => {
  // A fake ssh that asks the agent for the repository's location and serves it.
  const ask = `"${process.execPath}" -e 'net.connect(process.env.SSH_AUTH_SOCK).pipe(process.stdout)' </dev/null`;
  mkdirSync(join(scratch, "bin"));
  writeFileSync(join(scratch, "bin/ssh"), `#!/bin/sh\nexec git upload-pack "$(${ask})"\n`, { mode: 0o755 });
  process.env["PATH"] = `${join(scratch, "bin")}:${process.env["PATH"]}`;
  const agent: SshAgent = (connection) => new Promise((resolve) => void connection.end(REPOSITORY, resolve));
  assert.equal(await copied(`ADD ssh://git@${HOST}/r#v1 /`, { ssh: () => Promise.resolve(agent) }), "a=1");
  await assert.rejects(copy(`ADD ssh://git@${HOST}/r /`), /--ssh default/);
});

test("a context is an archive, a Dockerfile or a repository", async () => {
  for (const [path, files] of Object.entries({ "a.tgz": "inner=1", plain: "Dockerfile=text", "r.git#:d": "run=x" }))
    assert.equal(await copied("COPY . /", { context: { kind: "url", url: `${BASE}/${path}` } }), files);
  await assert.rejects(copy("COPY . /", { context: { kind: "url", url: REPOSITORY } }), /invalid URL/);
});

test("a context has the date of its commit, of its download, or of its newest file", async () => {
  const dates = { "r.git#v1": Number(git(`log -1 --format=%ct ${V1}`)), plain: 7, "a.tgz": 9 };
  for (const [path, dateS] of Object.entries(dates))
    assert.equal(await dateOf({ kind: "url", url: `${BASE}/${path}` }), dateS);
});

test("a fetch from a stalled server can be aborted", async () => {
  for (const path of ["stalls", "stalls.git"])
    await assert.rejects(copy(`ADD ${BASE}/${path} /`, { signal: AbortSignal.timeout(300) }), { name: "TimeoutError" });
});

test("a forbidden address is not dialed by a download or by git, also after a redirect or for a submodule", async () => {
  const forbids = (address: string): boolean => address === "127.0.0.2";
  const modules = blob(`[submodule "s"]\npath=s\nurl=http://${INNER}/r.git\n`);
  commit("heads/inner", tree({ ".gitmodules": modules, s: `160000 commit ${V1}` }));
  const urls = [
    `http://${INNER}/plain`,
    `http://${INNER}/r.git`,
    `${BASE}/inner`,
    `${BASE}/inner.git`,
    `${BASE}/r.git#inner`,
  ];
  for (const url of urls) await assert.rejects(copy(`ADD ${url} /x`, { forbids }), /loopback or link-local/, url);
  const context = { kind: "url", url: `${BASE}/inner` } as const;
  await assert.rejects(copy("COPY . /", { context, forbids }), /loopback or link-local/);
  assert.equal(innerRequests, 0);
  for (const url of urls) await copy(`ADD ${url} /x`);
  assert.equal(await copied(`ADD ${BASE}/r.git#v1 /`, { forbids }), "a=1");
  assert.equal(await copied(`ADD ${BASE}/plain /`, { forbids }), "plain=text");
});

test("under an address rule, names are checked when dialed, and git uses only HTTP", async () => {
  for (const path of ["plain", "r.git"])
    await assert.rejects(
      copy(`ADD ${BASE.replace("127.0.0.1", "localhost")}/${path} /`, { forbids: isNodeLocal }),
      /localhost is a loopback/,
    );
  const forbids = (): boolean => false;
  for (const scheme of ["git", "ssh"])
    await assert.rejects(copy(`ADD ${scheme}://${HOST}/r.git /`, { forbids }), /only admins can fetch/);
  const modules = blob(`[submodule "s"]\npath=s\nurl=git://${HOST}/r.git\n`);
  commit("heads/plain", tree({ ".gitmodules": modules, s: `160000 commit ${V1}` }));
  await assert.rejects(copy(`ADD ${BASE}/r.git#plain /`, { forbids }), /'git' not allowed/);
});

test("git sends plain http through a proxy that denies CONNECT", async (t) => {
  const seen = new Set<string>();
  const proxy = createServer((request, response) => {
    const { origin, pathname, search } = new URL(request.url ?? "");
    if (pathname.startsWith("/broken.git")) return void request.socket.end("HTTP/1.1 099 Odd\r\n\r\n");
    seen.add(`${origin} ${request.headers["proxy-authorization"]}`);
    void answer(Object.assign(request, { url: pathname + search }), response);
  });
  proxy.on("connect", (_, socket) => socket.end("HTTP/1.1 403 Forbidden\r\n\r\n"));
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const before = process.env;
  const url = `http://anna:a@127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  process.env = { ...before, HTTP_PROXY: url, HTTPS_PROXY: url, NO_PROXY: "other.test" };
  t.after(() => {
    process.env = before;
    proxy.close().closeAllConnections();
  });
  const options = { forbids: isNodeLocal };
  for (const host of ["git.test", "git.test:3000"])
    assert.equal(await copied(`ADD http://${host}/r.git#v1 /`, options), "a=1");
  assert.deepEqual([...seen], ["http://git.test Basic YW5uYTph", "http://git.test:3000 Basic YW5uYTph"]);
  await assert.rejects(copy("ADD https://git.test/r.git /", options), /did not connect to git.test:443: status 403/);
  await assert.rejects(copy("ADD http://git.test/inner.git /", options), /loopback or link-local/);
  await assert.rejects(copy("ADD http://git.test/broken.git /", options), /Invalid status code: 99/);
});

test("an admin's fetch from the node's own address needs the host's network", async () => {
  const checks = { isLocal: (address: string): boolean => address === "127.0.0.2" };
  const modules = blob(`[submodule "s"]\npath=s\nurl=http://${INNER}/r.git\n`);
  commit("heads/local", tree({ ".gitmodules": modules, s: `160000 commit ${V1}` }));
  for (const url of [`http://${INNER}/plain`, `${BASE}/inner`, `${BASE}/inner.git`, `${BASE}/r.git#local`]) {
    await copy(`ADD ${url} /x`, { checks: {} });
    innerRequests = 0;
    await assert.rejects(copy(`ADD ${url} /x`, { checks }), /loopback or link-local.*--allow network.host/, url);
    assert.equal(innerRequests, 0);
  }
  const ssh = (): Promise<SshAgent> => Promise.resolve(() => Promise.resolve());
  await assert.rejects(copy(`ADD ssh://git@${INNER}/r /`, { checks, ssh }), /loopback or link-local/);
  await assert.rejects(copy(`ADD git://${HOST}/r.git /`, { checks }), /git protocol.*--allow network.host/);
  assert.equal(await copied(`ADD ${BASE}/r.git#v1 ${BASE}/plain /`, { checks }), "a=1 plain=text");
});

test("a redirect from https to http needs a checksum, or an exception for the URL's host", async (t) => {
  const tls = { id: "test", isVerified: true, context: createSecureContext({ ca: caPem }) };
  t.mock.method(Certificates.prototype, "verified", () => Promise.resolve(tls));
  const { host } = new URL(SECURE);
  for (const [path, files] of Object.entries({ down: "down=text", "down.git#v1": "a=1" })) {
    const line = `ADD ${SECURE}/${path} /`;
    for (const asked of [{}, { forbids: () => false }, { checks: { httpHosts: [OTHER] } }])
      await assert.rejects(copy(line, asked), new RegExp(`plain http.*ALLOW_HTTP_HOSTS=\\S*${host}$`));
    assert.equal(await copied(line, { checks: { httpHosts: [host] } }), files);
  }
  const checksum = `sha256:${hash("sha256", "text")}`;
  assert.equal(await copied(`ADD ${SECURE}/down /`, { checksum }), "down=text");
  assert.equal(await copied(`ADD ${SECURE}/r.git#v1 /`), "a=1");
});

test("a git token is sent only to a server that the user names, and over http only with an exception", async () => {
  const only = (name: string) => (id: string) => Promise.resolve(id === name ? Buffer.from("sesame") : undefined);
  const [url, plain] = [`${SECURE}/private.git#v1`, `ADD ${BASE}/private.git#v1 /`];
  const [unnamed, named] = [only("GIT_AUTH_TOKEN"), only(`GIT_AUTH_TOKEN.${HOST}`)];
  const checks = { httpHosts: [HOST] };
  await assert.rejects(copy(`ADD ${url} /`, { secret: unnamed }), /403.*renaming it to GIT_AUTH_TOKEN\.127/s);
  await assert.rejects(copy(plain, { secret: unnamed, checks }), /403.*renaming it/s);
  await assert.rejects(copy(plain, { secret: named }), /403.*was not sent.*ALLOW_HTTP_HOSTS=127/s);
  assert.equal(await copied(plain, { secret: named, checks }), "a=1");
  assert.equal(await copied(`ADD ${BASE}/r.git#v1 /`, { secret: unnamed }), "a=1", "a public one needs none");
  assert.equal(await copied(`ADD ${url} /`, { secret: only(`GIT_AUTH_TOKEN.${new URL(SECURE).host}`) }), "a=1");
  assert.equal(await copied("COPY . /", { context: { kind: "url", url }, secret: unnamed }), "a=1");
});
