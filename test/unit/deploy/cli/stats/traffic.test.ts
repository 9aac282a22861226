// Tests the columns for requests, errors and latency in `service stats` and `top`.

import assert from "node:assert/strict";
import { test } from "node:test";
import { StatsMessage, Usage } from "../../../../../proto/gen/figures.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";

const DB = Usage.create({ name: "db", tasks: 1, cpus: 1 });
const FAST = Usage.create({ name: "web", tasks: 1, traffic: { requests: 90, latencies: [90] } });
/** From a router that runs no task of the service. */
const SLOW = Usage.create({ name: "web", traffic: { requests: 10, errors: 2, latencies: [0, 0, 0, 0, 10] } });
const STUCK = Usage.create({ name: "api", traffic: { requests: 1, latencies: [...Array<number>(10).fill(0), 1] } });

async function run(args: readonly string[], nodes: readonly Usage[][], routed: string[] = []): Promise<string> {
  const messages = [
    StatsMessage.create({ services: routed, routedServices: routed }),
    ...nodes.map((services, at) => StatsMessage.create({ nodeId: `n${at}`, figures: [{ count: 1, services }] })),
  ];
  const control = {
    async *stats(): AsyncGenerator<StatsMessage> {
      yield* await Promise.resolve(messages);
    },
  };
  const { code, err, out } = await runCommand([...args, "--no-stream"], { control });
  assert.equal(code, 0, err);
  return out;
}

const FORMAT = [
  "service",
  "stats",
  "--format",
  "{{.Name}} {{.Requests}} {{.ErrorPerc}} {{.LatencyP50}} {{.LatencyP95}}",
];

test("percentiles come from the sum of the routers' histograms", async () => {
  assert.equal(
    await run(
      FORMAT,
      [
        [DB, FAST],
        [SLOW, STUCK],
      ],
      ["idle", "web"],
    ),
    "api 1 0.00% >10s >10s\ndb -- -- -- --\nidle 0 -- -- --\nweb 100 2.00% 2.8ms 75ms\n",
  );
});

test("the columns appear only if a service has routes or a template names them", async () => {
  assert.match(await run(["service", "stats"], [[DB]], ["idle"]), /LIMIT +REQ\/s +ERRORS +P50 +P95 +CONN/);
  for (const args of [["service", "stats"], ["service", "stats", "--format=json"], ["top"]])
    assert.doesNotMatch(await run(args, [[DB]]), /REQ|Requests/);
  assert.equal(await run(FORMAT, [[DB]]), "db -- -- -- --\n");
});

test("top sorts by requests, errors or latency", async () => {
  const failing = Usage.create({ name: "pay", traffic: { requests: 2, errors: 1, latencies: [2] } });
  const order = async (sort: string): Promise<unknown> =>
    (
      await run(
        ["top", "--sort", sort],
        [
          [DB, FAST, failing],
          [SLOW, STUCK],
        ],
      )
    ).match(/^(api|pay|web)\b/gm);
  assert.deepEqual(await order("requests"), ["web", "pay", "api"]);
  assert.deepEqual(await order("errors"), ["pay", "web", "api"]);
  assert.deepEqual(await order("latency"), ["api", "web", "pay"]);
});
