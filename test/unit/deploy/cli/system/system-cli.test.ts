// Tests `tsswarm system df`, `system prune` and `search` against a fake daemon.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { unavailable } from "../../../../../proto/base/errors.ts";
import { Node, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import {
  ContainerUsage,
  DiskUsageResponse,
  FoundRepository,
  Image,
  InfoResponse,
  PruneImagesResponse,
  Volume,
} from "../../../../../proto/gen/local.ts";
import { type CommandOutcome, type CommandSetup, runCommand } from "../../../../support/cli/run-command.ts";

const EMPTY = DiskUsageResponse.create();
const image = {
  ...Image.create({ id: `sha256:${"a".repeat(64)}`, createdAtMs: 3_600_000, containers: 2 }),
  tags: ["web:1"],
};
const container = {
  id: "c".repeat(64),
  taskName: "web.1",
  image: "web:1",
  createdAtMs: 3_600_000,
  sizeBytes: 3_000,
  isRunning: true,
};
const parts: readonly DiskUsageResponse[] = [
  { ...EMPTY, imagesBytes: 50_000_000, imagesReclaimableBytes: 12_345_678 },
  { ...EMPTY, images: [{ image, sizeBytes: 40_000_000, sharedBytes: 1_000_000 }] },
  {
    ...EMPTY,
    images: [
      { image: Image.create({ id: `sha256:${"b".repeat(64)}` }), sizeBytes: 11_000_000, sharedBytes: 1_000_000 },
    ],
  },
  { ...EMPTY, containers: [{ ...ContainerUsage.create(container), command: ["/bin/sh", "-c", "sleep infinity"] }] },
  {
    ...EMPTY,
    containers: [ContainerUsage.create({ ...container, taskName: "web.2", sizeBytes: 1_000, isRunning: false })],
  },
  { ...EMPTY, volumes: [{ volume: Volume.create({ name: "data", containers: 1 }), sizeBytes: 3 }] },
  { ...EMPTY, volumes: [{ volume: Volume.create({ name: "old" }), sizeBytes: 1 }] },
];

const step = {
  ID: "dddddddddddd1",
  Type: "regular",
  Description: "RUN make",
  Size: 2_000,
  UsageCount: 3,
  InUse: false,
};
const times = { CreatedAt: "1970-01-01T00:00:00Z", LastUsedAt: "1970-01-01T01:55:00Z" };
const BuildCache = [false, true].map((Shared) => ({ ...step, ...times, Shared }));

const df = (...words: readonly string[]): Promise<CommandOutcome> =>
  runCommand(["system", "df", ...words], {
    local: { diskUsage: () => Readable.from(parts) },
    engine: () => ({ BuildCache }),
    now: 7_200_000,
  });

test("shows disk usage as a summary and in detail", async () => {
  assert.equal(
    (await df()).out,
    `TYPE            TOTAL     ACTIVE    SIZE      RECLAIMABLE
Images          2         1         50MB      12.35MB (24%)
Containers      2         1         4kB       1kB (25%)
Local Volumes   2         1         4B        1B (25%)
Build Cache     2         0         2kB       2kB (100%)
`,
  );
  assert.equal((await df("--format", "{{.Type}}: {{.Size}}")).out.split("\n")[0], "Images: 50MB");
  assert.equal(
    (await df("-v")).out,
    `Images space usage:

REPOSITORY   TAG       IMAGE ID       CREATED             SIZE      SHARED SIZE   UNIQUE SIZE   CONTAINERS
web          1         aaaaaaaaaaaa   About an hour ago   40MB      1MB           39MB          2
<none>       <none>    bbbbbbbbbbbb   N/A                 11MB      1MB           10MB          0

Containers space usage:

CONTAINER ID   IMAGE     COMMAND                  LOCAL VOLUMES   SIZE      CREATED             STATUS    NAMES
cccccccccccc   web:1     "/bin/sh -c sleep in…"   0               3kB       About an hour ago   Up        web.1
cccccccccccc   web:1     ""                       0               1kB       About an hour ago   Exited    web.2

Local Volumes space usage:

VOLUME NAME   LINKS     SIZE
data          1         3B
old           0         1B

Build cache usage:

CACHE ID       CACHE TYPE   SIZE      CREATED       LAST USED       USAGE     SHARED
dddddddddddd   regular      2kB       2 hours ago   5 minutes ago   3         false
dddddddddddd   regular      2kB       2 hours ago   5 minutes ago   3         true
`,
  );
  const { Volumes } = JSON.parse((await df("-v", "--format", "json")).out) as { Volumes: readonly unknown[] };
  assert.deepEqual(Volumes[0], { Name: "data", Links: "1", Size: "3B" });
});

test("a worker prunes only its own objects, and announces that first", async () => {
  const asked: object[] = [];
  const local: CommandSetup["local"] = {
    info: () => Promise.resolve(InfoResponse.create()),
    pruneVolumes: (request) => {
      asked.push(request);
      return Readable.from([{ name: "old", sizeBytes: 1_000 }]);
    },
    pruneImages: (request) => {
      asked.push(request);
      return Promise.resolve({ untagged: [], deleted: ["sha256:1"], reclaimedBytes: 500, kept: [] });
    },
  };
  const engine: CommandSetup["engine"] = () => ({
    ContainersDeleted: ["c1"],
    BuildCache,
    CachesDeleted: [step.ID],
    SpaceReclaimed: 1_000,
  });
  const { err, out } = await runCommand(["system", "prune", "--volumes"], { local, engine, input: "y\n" });
  assert.match(
    err,
    /^WARNING! This will remove:\n {2}- all stopped containers\n {2}- all networks not used by at least one container\n {2}- all anonymous volumes not used by at least one container\n {2}- all dangling images\n/,
  );
  assert.equal(
    out,
    "Deleted Containers:\nc1\n\nDeleted Volumes:\nold\n\nDeleted Images:\ndeleted: sha256:1\n\nDeleted build cache objects:\ndddddddddddd1\n\nTotal reclaimed space: 4.5kB\n",
  );
  assert.equal(asked.length, 2);
  const refused = await runCommand(["system", "prune", "-f", "--volumes", "--filter", "until=1h"], { local });
  assert.match(refused.err, /The "until" filter is not supported with "--volumes"/);
  assert.equal(asked.length, 2);
});

test("the build cache has no labels: system prune keeps it for label, and clears it for label!", async () => {
  const local: CommandSetup["local"] = {
    info: () => Promise.resolve(InfoResponse.create()),
    pruneImages: () => Promise.resolve(PruneImagesResponse.create()),
  };
  const engine: CommandSetup["engine"] = () => ({ BuildCache, CachesDeleted: [step.ID], SpaceReclaimed: 0 });
  const prune = async (filter: string): Promise<string> =>
    (await runCommand(["system", "prune", "-f", "--filter", filter], { local, engine })).out;
  assert.equal(await prune("label=a"), "Total reclaimed space: 0B\n");
  assert.match(await prune("label!=a"), /^Deleted build cache objects:/);
});

function onCluster(line: string, input = ""): Promise<CommandOutcome> {
  const nodes = ["w3", "w2", "w1", "m1"].map((id) => {
    const state = id === "w2" ? NodeStatus_State.DOWN : NodeStatus_State.READY;
    return Node.fromPartial({ id, description: { hostname: id }, status: { state } });
  });
  const calls = (reclaimedBytes: number): CommandSetup["local"] => ({
    diskUsage: () => Readable.from(parts),
    pruneImages: () => Promise.resolve(PruneImagesResponse.create({ reclaimedBytes })),
  });
  const lost = (): never => {
    throw unavailable("the connection was lost");
  };
  return runCommand(line.split(" "), {
    input,
    local: { info: () => Promise.resolve(InfoResponse.create({ isManager: true })) },
    control: { listNodes: () => Readable.from([{ nodes }]) },
    nodes: { m1: calls(1_000), w1: calls(2_000), w3: { diskUsage: lost, pruneImages: lost } },
    engine: ({ route }) => {
      assert.doesNotMatch(route, /networks/);
      return { BuildCache: [], SpaceReclaimed: 0 };
    },
  });
}

const UNREACHED = "Error: no result from node w2: it is down\nError: no result from node w3: the connection was lost\n";

test("df --cluster has a row for each node, and fails if one has no result", async () => {
  assert.deepEqual(await onCluster("system df --cluster"), {
    out: `NODE      IMAGES    CONTAINERS   VOLUMES   BUILD CACHE   TRASH     RECLAIMABLE
m1        50MB      4kB          4B        0B            0B        12.35MB
w1        50MB      4kB          4B        0B            0B        12.35MB
w2        -         -            -         -             -         -
w3        -         -            -         -             -         -
`,
    err: UNREACHED,
    code: 1,
  });
  assert.match((await df("--cluster")).err, /remove --node/);
  assert.match((await df("--cluster", "-v")).err, /--verbose describes one node/);
});

test("prune --cluster asks first, and prunes the nodes that it reaches", async () => {
  const refused = await onCluster("system prune --cluster", "n\n");
  assert.match(refused.err, /^WARNING! This will remove from EVERY NODE/);
  assert.equal(refused.out, "");
  assert.deepEqual(await onCluster("system prune --cluster -f"), {
    out: `NODE      IMAGES    CONTAINERS   VOLUMES   BUILD CACHE
m1        1kB       0B           0B        0B
w1        2kB       0B           0B        0B
w2        -         -            -         -
w3        -         -            -         -
Total reclaimed space: 3kB
`,
    err: UNREACHED,
    code: 1,
  });
});

test("a prune's --all and its filter are equivalent, and must agree", async () => {
  const asked: boolean[] = [];
  const local: CommandSetup["local"] = {
    pruneImages: ({ all }) => {
      asked.push(all);
      return Promise.resolve(PruneImagesResponse.create());
    },
    pruneVolumes: ({ all }) => {
      asked.push(all);
      return Readable.from([]);
    },
  };
  const run = (line: string): Promise<CommandOutcome> => runCommand(line.split(" "), { local, input: "y\n" });
  assert.match((await run("volume prune --filter all=1")).err, /remove all local volumes/);
  await run("image prune -f --filter dangling=true");
  for (const line of ["volume prune -af --filter all=false", "image prune -af --filter dangling=true"])
    assert.match((await run(line)).err, /must be true or false/);
  assert.deepEqual(asked, [true, false]);
});

test("lists search results, most popular first", async () => {
  const repositories = [
    { name: "someone/nginx", description: `Nginx\n${"x".repeat(60)}`, stars: 12 },
    { name: "nginx", description: "Official build of Nginx.", stars: 20_000, isOfficial: true },
  ].map((found) => FoundRepository.create(found));
  const asked: object[] = [];
  const local: CommandSetup["local"] = {
    searchImages: (request) => {
      asked.push(request);
      return Promise.resolve({ repositories });
    },
  };
  const search = (...words: readonly string[]): Promise<CommandOutcome> =>
    runCommand(["search", ...words], { local, env: { DOCKER_CONFIG: "/nowhere" } });
  assert.equal(
    (await search("nginx")).out,
    `NAME            DESCRIPTION                                     STARS     OFFICIAL
nginx           Official build of Nginx.                        20000     [OK]
someone/nginx   Nginx ${"x".repeat(38)}…   12
`,
  );
  assert.equal((await search("--limit", "5", "-f", "stars=100", "--format", "{{.Name}}", "nginx")).out, "nginx\n");
  assert.deepEqual(asked[1], { term: "nginx", limit: 5, login: undefined });
  assert.match((await search("--limit", "101", "nginx")).err, /whole number from 0 to 100/);
});
