// Tests BuildKit's control service: recorded buildx requests, progress, failures, cancellation and the cache.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { fc } from "../../../../support/fast-check.ts";
import { BuildError, type CachePruneOptions, type CacheRecord } from "../../../../../agent/index.ts";
import { Progress } from "../../../../../deploy/daemon/http/build/progress.ts";
import { aborted } from "../../../../../proto/base/abort.ts";
import { SwarmError } from "../../../../../proto/base/errors.ts";
import { decodeFrames } from "../../../../../proto/buildkit/messages.ts";
import { BRIDGE, CONTROL } from "../../../../../proto/buildkit/methods.ts";
import { Chunk, PruneRequest, SolveRequest } from "../../../../../proto/gen/buildkit.ts";
import { testEachFile } from "../../../../raft/support/conformance.ts";
import { filtersQuery } from "../../../../support/servers/api-client.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { testAsRoot } from "../../../../support/root.ts";
import { BUILT, STEP as step, scriptedBuilder } from "./scripted-builder.ts";

interface Recorded {
  readonly case: string;
  readonly msg?: {
    readonly FrontendOpt?: Record<string, string>;
    readonly Exporters?: readonly { readonly Type: string; readonly Attrs?: Record<string, string> }[];
  };
}

/** The expected meaning of the recorded commands' flags. */
const MEANT: Readonly<Record<string, object>> = {
  "02-run": { output: { kind: "image", tags: ["h13/run:1", "h13/run:latest"] }, noCache: false, pull: false },
  "03-target": { target: "one", dockerfile: { name: "Dockerfile.multi", from: { kind: "remote" } } },
  "05-args": {
    args: new Map(Object.entries({ WHO: "me", BASE: "busybox" })),
    labels: new Map(Object.entries({ l1: "v1", l2: "v2" })),
    noCache: true,
    platform: "linux/amd64",
    run: {
      network: "none",
      hosts: [{ name: "h1", address: "10.0.0.9" }],
      shmBytes: 64 * 2 ** 20,
      ulimits: [{ name: "nofile", soft: 1_024, hard: 2_048 }],
    },
  },
  "31-check": { output: { kind: "check" } },
  "33-tarstdin": { context: { kind: "tar" }, dockerfile: { from: undefined } },
  "34-outlocal": { output: { kind: "files" } },
  "39-misc2": {
    pull: true,
    noCache: ["x"],
    run: { cgroupParent: "/h13" },
    namedContexts: new Map([["other", { kind: "remote" }]]),
  },
};

testEachFile("docker-api", (file) => testAsRoot("its options", (t) => replay(t, file)), { ending: "buildkit.jsonl" });

async function replay(t: TestContext, file: string): Promise<void> {
  const { openSession, requests, solve } = await scriptedBuilder(t);
  await openSession();
  const recorded = readFileSync(file, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line) as Recorded);
  const seen = new Set<string>();
  for (const { case: name, msg } of recorded) {
    if (msg?.FrontendOpt === undefined) continue;
    const given = recorded.find((one) => one.case === name && one.msg?.Exporters !== undefined)?.msg?.Exporters ?? [];
    const exporters = given.map(({ Type, Attrs = {} }) => ({ type: Type, attributes: Attrs }));
    await solve({ options: msg.FrontendOpt, exporter: "", exporters });
    assert.partialDeepStrictEqual(requests.at(-1), MEANT[name] ?? { output: { kind: "image" } });
    seen.add(name);
  }
  assert.ok(Object.keys(MEANT).every((name) => seen.has(name)));
}

testAsRoot("a probe builds nothing and needs no session", async (t) => {
  const { client, requests } = await scriptedBuilder(t);
  const call = { signal: t.signal, metadata: { "buildkit-controlapi-buildid": ["p"] } };
  assert.partialDeepStrictEqual(await client.unary(BRIDGE.ping, {}, call), {
    frontend: [{ id: "return", enabled: true }],
  });
  await client.unary(BRIDGE.return, { failure: undefined }, call);
  assert.deepEqual(await client.unary(CONTROL.solve, SolveRequest.create({ ref: "p" }), call), { exported: {} });
  assert.deepEqual([await Array.fromAsync(client.stream(CONTROL.status, { name: "p" }, call)), requests], [[], []]);
});

testAsRoot("a step keeps its start, all its output arrives, and the session may come last", async (t) => {
  const { clock, openSession, solve } = await scriptedBuilder(t, async ({ progress }) => {
    await progress({ step, kind: "started" });
    await clock.advance(2_000);
    for (let i = 0; i < 100; i++)
      await progress({ step, kind: "log", stream: "stdout", bytes: Buffer.alloc(65_536, i) });
    await progress({ step, kind: "done", isCached: false, resultId: "" });
  });
  const [{ exported, status }] = await Promise.all([solve({ exporterAttributes: { name: "app:1" } }), openSession()]);
  assert.partialDeepStrictEqual(exported, {
    "containerimage.digest": BUILT.imageId,
    "image.name": "docker.io/library/app:1",
  });
  const times = status
    .flatMap(({ vertexes }) => vertexes)
    .flatMap((one) => [one.started?.seconds, one.completed?.seconds]);
  assert.deepEqual(times, [1_700_000_000, undefined, 1_700_000_000, 1_700_000_002]);
  assert.deepEqual(
    status.flatMap(({ logs }) => logs.map(({ data }) => data[0])),
    [...Array(100).keys()],
  );
});

testAsRoot("the builder pushes if the exporter requests it, because buildx then does not", async (t) => {
  const { openSession, requests, solve } = await scriptedBuilder(t);
  await openSession();
  await solve({ exporterAttributes: { name: "app:1", push: "true" } });
  await solve({ exporterAttributes: { name: "app:1", push: "false" } });
  assert.deepEqual(
    requests.map(({ output }) => output),
    [
      { kind: "image", tags: ["app:1"], pushes: true },
      { kind: "image", tags: ["app:1"] },
    ],
  );
  await assert.rejects(solve({ exporterAttributes: { push: "true" } }), /tag is needed/);
  await assert.rejects(
    solve({ exporterAttributes: { name: "app", push: "true", "push-by-digest": "true" } }),
    /not supported/,
  );
});

test("output waits for a slow reader, and is limited in size without one", async (t) => {
  const progress = new Progress(new ManualClock());
  const tell = (): Promise<void> | undefined =>
    progress.report({ step, kind: "log", stream: "stdout", bytes: Buffer.alloc(2 ** 20) }, t.signal);
  assert.deepEqual([tell(), tell(), tell()], [undefined, undefined, undefined]);
  const reader = progress.read(t.signal);
  await reader.next();
  const told = Promise.all([Promise.resolve(tell()), Promise.resolve(tell())]);
  assert.equal(await Promise.race([told, turn("waits")]), "waits");
  progress.end();
  assert.equal((await Array.fromAsync(reader)).length, 2);
  await told;
});

testAsRoot("a failure names its lines, also in a long file and after a long command", async (t) => {
  const bytes = Buffer.from(`${`# ${"x".repeat(200)}\n`.repeat(2_000)}RUN bäd\n`);
  const { openSession, solve } = await scriptedBuilder(t, () => {
    const cause = new SwarmError("FailedPrecondition", `100% ${"ä".repeat(100_000)}: exit code: 3`);
    throw new BuildError(cause, { name: "D", bytes, lines: { first: 2_001, last: 2_001 } });
  });
  await openSession();
  const text = "\n".repeat(1_995) + bytes.subarray(1_995 * 203).toString();
  await assert.rejects(solve(), {
    status: 2,
    message: /^100% ä.*: exit code: 3$/,
    excerpt: { name: "D", text, firstLine: 2_001, lastLine: 2_001 },
  });
});

testAsRoot("to POST /build, a base image that is denied is a failed build and no failed request", async (t) => {
  const { api } = await scriptedBuilder(t, () => {
    const source = { name: "D", bytes: Buffer.from("FROM a"), lines: { first: 1, last: 1 } };
    throw new BuildError(new SwarmError("Unauthenticated", "denied"), source);
  });
  assert.deepEqual(await api.ok("POST /build"), { errorDetail: { message: "denied" }, error: "denied" });
});

for (const way of ["cancels", "goes away"]) {
  testAsRoot(`a build is stopped when its client ${way}`, async (t) => {
    const running = Promise.withResolvers<AbortSignal>();
    const { client, openSession, solve } = await scriptedBuilder(t, (_, signal) => {
      running.resolve(signal);
      return aborted(signal);
    });
    await openSession();
    const cancel = new AbortController();
    const failed = assert.rejects(solve({}, cancel.signal));
    const signal = await running.promise;
    if (way === "cancels") cancel.abort();
    else client.close();
    await Promise.all([failed, aborted(signal)]);
  });
}

testAsRoot("one build is the context of another", async (t) => {
  const { openSession, requests, solve } = await scriptedBuilder(t);
  await openSession();
  const config = Buffer.from((await solve()).plan?.metadata["containerimage.config"] ?? []).toString("base64");
  await solve({
    options: { "context:base": "input:0-b", "input-metadata:0-b": JSON.stringify({ "containerimage.config": config }) },
  });
  assert.deepEqual(requests[1]?.namedContexts?.get("base"), { kind: "image", ref: BUILT.imageId });
});

testAsRoot("what is not served is refused with a sentence", async (t) => {
  const { api, client, openSession, requests, solve } = await scriptedBuilder(t);
  await openSession();
  const refused: [Partial<SolveRequest>, RegExp][] = [
    [{ exporter: "oci" }, /output type "oci" is not supported/],
    [{ frontend: "gateway.v0" }, /only builds Dockerfiles/],
    [{ options: { "attest:sbom": "" } }, /--sbom=false/],
    [{ options: { requestid: "frontend.outline" } }, /--call=outline/],
    [{ options: { "add-hosts": "a" } }, /NAME:ADDRESS/],
    [{ options: { "context:a": "oci-layout://x" } }, /docker-image:/],
    [{ cache: { imports: [], exports: [{ type: "gha", attributes: {} }] } }, /cache type "gha"/],
  ];
  for (const [asked, message] of refused) await assert.rejects(solve(asked), { message });
  await assert.rejects(client.unary({ ...CONTROL.info, path: "/a/B" }, {}, t), {
    status: 12,
    message: /does not serve/,
  });
  assert.match(await api.refusal("POST /grpc"), /^400 .*Upgrade: h2c/);
  assert.match(await api.refusal("POST /build?squash=1"), /^400 --squash/);
  assert.deepEqual(requests, []);
});

testAsRoot("the cache is listed and pruned by filters, age and size", async (t) => {
  const old: CacheRecord = {
    id: "old",
    type: "regular",
    description: "",
    sizeBytes: 5,
    isInUse: false,
    isShared: false,
    createdAtMs: 0,
    lastUsedAtMs: 0,
    uses: 1,
  };
  const records: CacheRecord[] = [old, { ...old, id: "new", type: "exec.cachemount", lastUsedAtMs: 1_700_000_000_000 }];
  const kept: CachePruneOptions["keepBytes"][] = [];
  const { api, client } = await scriptedBuilder(t, undefined, {
    cacheRecords: () => Promise.resolve(records),
    prune({ keepBytes, matches = () => true }) {
      kept.push(keepBytes);
      return Promise.resolve(records.filter(matches));
    },
  });
  const pruned = (asked: Partial<PruneRequest>): Promise<string[]> =>
    Array.fromAsync(client.stream(CONTROL.prune, { ...PruneRequest.create(), ...asked }, t), ({ id }) => id);
  assert.equal((await client.unary(CONTROL.diskUsage, { filters: [""], unusedForNs: "0" }, t)).records.length, 2);
  assert.deepEqual(await pruned({ filters: [""], unusedForNs: "31536000000000000" }), ["old"]);
  assert.deepEqual(await pruned({ filters: ["type!=regular"], maxUsedBytes: 7, reservedBytes: 3 }), ["new"]);
  await assert.rejects(pruned({ filters: ["colour==red"] }), /invalid filter 'colour'/);
  for (const filters of [{ id: [""] }, { description: [""] }, { until: ["1h", "2h"] }])
    assert.match(await api.refusal(`POST /build/prune?${filtersQuery(filters)}`), /^400 invalid filter/);
  const answer = await api.ok(`POST /build/prune?keep-storage=9&${filtersQuery({ until: ["1h"] })}`);
  assert.deepEqual([answer, kept], [{ CachesDeleted: ["old"], SpaceReclaimed: 5 }, [undefined, 7, 9]]);
});

test("messages parse the same however they are split, and have a size limit", async () => {
  const read = (pieces: Buffer[]): Promise<number[][]> =>
    Array.fromAsync(decodeFrames(ReadableStream.from(pieces), Chunk), ({ data }) => [...data]);
  const same = async (all: number[][], size: number): Promise<void> => {
    const bytes = all.flatMap((data) => [0, 0, 0, 0, data.length + 2, 10, data.length, ...data]);
    assert.deepEqual(await read(bytes.map((_, at) => Buffer.from(bytes.slice(at * size, (at + 1) * size)))), all);
  };
  await fc.assert(fc.property(fc.array(fc.array(fc.nat(255))), fc.integer({ min: 1, max: 40 }), same));
  await assert.rejects(read([Buffer.from([0, 255, 0, 0, 0])]), /larger than 16 MiB/);
  await assert.rejects(read([Buffer.from([0, 0, 0, 0, 9, 1])]), /middle of a message/);
});
