// RUN in real containers: here-documents, mounts, parallel stages, and cleanup after a failed or aborted build.

import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, globSync, readFileSync, watch } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { text } from "node:stream/consumers";
import { finished } from "node:stream/promises";
import { afterEach, test } from "node:test";
import { BuildError, type BuildRequest } from "../../agent/index.ts";
import { entriesOf } from "../build/support/image-files.ts";
import { BASE, contextOf, openBuildNode } from "../build/support/node.ts";
import { spinUntil } from "../support/time/spin-until.ts";

const { build, dir, engine, images } = await openBuildNode("run");
const FROM = `FROM ${BASE}\n`;

const layerCount = async (id: string): Promise<number> => (await images.inspect(id)).layers.length;

afterEach(() => {
  assert.deepEqual(engine.list(), []);
  assert.deepEqual(
    globSync(["run/*", "build/tmp/*", "images/layers/*.tmp-*", "images/content/incoming/new-*"], { cwd: dir }),
    [],
  );
});

test("here-documents are scripts, programs and input", async () => {
  const script = "RUN <<EOF\necho one\necho $A\nEOF\n";
  const program = "RUN <<-EOF\n\t#!/bin/cat\n\t$A\n\tEOF\n";
  const input = "RUN cat <<A && cat <<'B'\n$A\nA\n$A\nB\n";
  const { id, log } = await build(`${FROM}ARG A=two\nUSER app\n${script}${program}${input}`);
  assert.equal(log, "one\ntwo\n#!/bin/cat\n$A\ntwo\n$A\n");
  assert.equal(await layerCount(id), 1);
});

test("a secret is a file or a variable, and is in no layer, record or key", async () => {
  const dockerfile = `${FROM}RUN mkdir /run && ln -s ../run /var/run
RUN --mount=type=secret,id=a --mount=type=secret,id=a,dst=/var/run/x/y,uid=7,mode=0440 --mount=type=secret,id=a,env=A \\
  --mount=type=secret,id=absent cat /run/secrets/* && stat -c ' %a %u' /run/x/y && echo $A`;
  const records: string[] = [];
  const { id, log } = await build(dockerfile, {
    secret: (name) => Promise.resolve(name === "a" ? Buffer.from("hush") : undefined),
    progress: (event) => {
      if (event.kind === "running")
        records.push(readFileSync(`${dir}/engine/${event.containerId}/passing.pb`, "latin1"));
      return undefined;
    },
  });
  assert.equal(log, "hush 440 7\nhush\n");
  assert.equal(await layerCount(id), 2);
  assert.deepEqual(
    records.map((record) => record.includes("hush")),
    [false, false],
  );
  assert.equal((await build(dockerfile)).id, id);
  await assert.rejects(build(`${FROM}RUN --mount=type=secret,id=a,required true`), /secret a: not found/);
});

test("the shim's plan, which has the step's environment, is never written to the state disk", async () => {
  const written = new Set<string | null>();
  using watchers = new DisposableStack();
  await build(`${FROM}RUN --mount=type=secret,id=a,env=A echo plan`, {
    secret: () => Promise.resolve(Buffer.from("hush")),
    progress: (event) => {
      if (event.kind !== "running") return undefined;
      const watcher = watch(`${dir}/engine/${event.containerId}`, (_, name) => written.add(name));
      watchers.defer(() => watcher.close());
      return undefined;
    },
  });
  assert.ok(written.has("exit.json"), [...written].join());
  assert.ok(!written.has("plan"));
});

test("BUILDKIT_CACHE_MOUNT_NS separates cache mounts, and the results of steps that use them", async () => {
  const logOf = async (namespace: string, command: string): Promise<string> => {
    const args = new Map([["BUILDKIT_CACHE_MOUNT_NS", namespace]]);
    return (await build(`${FROM}RUN --mount=type=cache,target=/ns ${command}`, { args })).log;
  };
  await logOf("shop", "echo > /ns/left");
  assert.equal(await logOf("shop", "echo /ns/*"), "/ns/left\n");
  for (const other of ["blog", ""]) assert.equal(await logOf(other, "echo /ns/*"), "/ns/*\n");
});

test("a fetch from a loopback address fails, unless the host's network is allowed", async (t) => {
  const server = createServer((_, response) => response.end("text")).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const file = `${FROM}ADD ${url}/a /`;
  await assert.rejects(build(file), /127\.0\.0\.1 is a loopback.*--allow network.host/);
  for (const run of [{ entitlements: ["network.host"] }, { network: "host" }]) await build(file, { run });
});

test("SSH_AUTH_SOCK connects to the client's agent while the step runs", async () => {
  let answer = "";
  const ssh: BuildRequest["ssh"] = () => Promise.resolve((connection) => finished(connection.pipe(connection)));
  const progress: BuildRequest["progress"] = async ({ kind }) => {
    if (kind === "log") answer = await text(connect(globSync(`${dir}/run/*/*`).join()).end("keys?"));
  };
  const { log } = await build(`${FROM}RUN --mount=type=ssh stat -c '%n %F' $SSH_AUTH_SOCK`, { ssh, progress });
  assert.deepEqual([log, answer], ["/run/buildkit/ssh_agent.0 socket\n", "keys?"]);
});

test("binds show contexts and stages, and what is written to them or to a tmpfs is dropped", async () => {
  const dockerfile = `FROM ${BASE} AS made
RUN mkdir /d && echo stage > /d/f
${FROM}RUN --mount=target=/c,rw --mount=from=made,src=/d,dst=/s,rw echo changed | tee /c/f > /s/f
RUN --mount=target=/c --mount=from=made,src=/d/f,dst=/etc/f --mount=from=more,dst=/m --mount=type=tmpfs,dst=/c/t \\
  cat /c/f /etc/f /m/f && cp /bin/busybox /c/t && /c/t/busybox true && ! touch /m/g 2> /dev/null`;
  const { id, log } = await build(dockerfile, {
    files: { f: "own\n" },
    namedContexts: new Map([["more", contextOf({ f: "more\n" })]]),
  });
  assert.equal(log, "own\nstage\nmore\n");
  assert.equal(await layerCount(id), 1);
});

test("a cache mount persists across builds until a no-cache build", async () => {
  const add = async (word: string, noCache = false): Promise<string> =>
    (
      await build(
        `${FROM}USER app\nRUN --mount=type=cache,dst=/var/c,uid=1000 echo ${word} >> /var/c/f; cat /var/c/f`,
        { noCache },
      )
    ).log;
  assert.deepEqual([await add("a"), await add("b"), await add("c", true)], ["a\n", "a\nb\n", "c\n"]);
  assert.equal(
    (await build(`${FROM}RUN --mount=type=cache,dst=/seeded,from=${BASE},src=/etc ls /seeded`)).log,
    "group\npasswd\n",
  );
});

test("stages run in parallel but take turns on a locked cache", async () => {
  const stage = (name: string): string => `FROM ${BASE} AS ${name}
RUN --mount=type=cache,dst=/meet touch /meet/${name}; timeout 120 sh -c 'until [ -e /meet/a -a -e /meet/b ]; do sleep 0.01; done'
RUN --mount=type=cache,dst=/alone,sharing=locked mkdir /alone/in && sleep 0.1 && rmdir /alone/in && touch /${name}\n`;
  const { files } = await build(`${stage("a")}${stage("b")}FROM scratch\nCOPY --from=a /a /\nCOPY --from=b /b /`);
  assert.deepEqual([...(await files()).keys()], ["/a", "/b"]);
});

test("a failed step is reported and cancels the others", async () => {
  await assert.rejects(build(`${FROM}RUN sleep 600\n${FROM}RUN exit 3\nCOPY --from=0 /etc /etc`), (error) => {
    assert.ok(error instanceof BuildError);
    assert.equal(error.message, 'process "/bin/sh -c exit 3" did not complete successfully: exit code: 3');
    return error.source.lines.first === 4;
  });
  await assert.rejects(build('FROM scratch\nRUN ["/none"]'), /process "\/none" did not complete/);
  await assert.rejects(build(`${FROM}RUN --network=host true`), /network\.host is not allowed/);
  await assert.rejects(build(`${FROM}RUN --security=insecure true`), /security\.insecure is not allowed/);
});

test("a build can be aborted at any event, also by a client that reads nothing", async () => {
  const before = (await images.list()).length;
  const dockerfile = `${FROM}COPY Dockerfile /\nRUN --mount=type=secret,id=a yes`;
  const seen = new Set<string>();
  for (let stopAt = 0; !seen.has("log"); stopAt++) {
    const stop = new AbortController();
    let events = 0;
    const progress: BuildRequest["progress"] = ({ kind }) => {
      if (!stop.signal.aborted) seen.add(kind);
      if (events++ === stopAt || kind === "log") stop.abort(new Error("enough"));
      return new Promise(() => undefined);
    };
    await assert.rejects(
      build(dockerfile, {
        progress,
        noCache: true,
        signal: stop.signal,
        secret: () => Promise.resolve(Buffer.from("s")),
      }),
      /enough/,
    );
  }
  assert.equal((await images.list()).length, before);
});

test("stopping the daemon stops its steps", async () => {
  const node = await openBuildNode("stops");
  const begun = Promise.withResolvers<number>();
  const progress: BuildRequest["progress"] = ({ kind }) => {
    if (kind === "log") begun.resolve(node.engine.list()[0]?.view().state.pid ?? 0);
    return undefined;
  };
  const failed = assert.rejects(node.build(`${FROM}RUN <<EOF\n#!/bin/sh\necho; sleep 600\nEOF`, { progress }));
  const process = `/proc/${await begun.promise}/ns/mnt`;
  assert.ok(existsSync(process));
  await node.close();
  await failed;
  await spinUntil(() => !existsSync(process));
  assert.deepEqual(globSync(`${node.dir}/run/*`), []);
});

test("large sparse files stay sparse", async () => {
  const { files, log } = await build(
    `${FROM}RUN echo a > /f && truncate -s 20G /f && echo z >> /f\nRUN head -c 2 /f; dd if=/f bs=1M skip=20480 2> /dev/null`,
  );
  assert.equal(log, "a\nz\n");
  assert.equal((await files()).get("/f")?.sparse, true);
});

test("the output may be the target's files, and a context may be a base", async () => {
  let paths: readonly string[] = [];
  const take = async (tar: AsyncIterable<Uint8Array>): Promise<void> =>
    void (paths = (await entriesOf(tar)).map(({ path }) => path));
  await build("FROM root\nCOPY Dockerfile /d/", {
    output: { kind: "files", take },
    namedContexts: new Map([["root", contextOf({ f: "" })]]),
  });
  assert.deepEqual(paths, ["./", "d/", "d/Dockerfile", "f"]);
});
