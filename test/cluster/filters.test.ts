// The filters of every list and prune, through the CLI and the Docker API. The expected names are dockerd's results,
// except that dockerd accepts no pattern for a cluster network's name.

import assert from "node:assert/strict";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { ApiClient, filtersQuery } from "../support/servers/api-client.ts";
import { DEMO } from "./support/network-probes.ts";
import {
  FILTERED_KINDS,
  type FilteredKind,
  createFixtures,
  fixtureNames,
  listFixtures,
} from "./support/filtered-kinds.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "filter", workers: 0 });
const api = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);

const ALL = "a ab b none";
type Cases = readonly (readonly [filters: string, names: string])[];

/** The objects that each filter lists. */
const BY_LABEL: Cases = [
  ["label=a label=b=2", "ab"],
  ["label=a=1 label=a=2", ""],
];
const BY_PATTERN: Cases = [["name=^x-a$ name=[m-o]{2}", "a none"]];
const BY_PREFIX: Cases = [["name=x-a name=b", "a ab"]];

/** The objects that each prune keeps. Undefined means that the prune is rejected and keeps everything. */
const PRUNES: readonly (readonly [filters: string, kept: string | undefined])[] = [
  ["label=a label=b=2", "a b none"],
  ["label=a label!=b", "ab b none"],
  ["label!=a label!=b", "a ab b"],
  ["label=a name=x", undefined],
  ["until=1h until=0s", undefined],
];

function flags(filters: string): string[] {
  return filters.split(" ").map((filter) => `--filter=${filter}`);
}

function query(filters: string): string {
  const values: Record<string, string[]> = {};
  for (const [, key = "", value = ""] of filters.matchAll(/([^ =]+)=(\S*)/g)) (values[key] ??= []).push(value);
  return filtersQuery(values);
}

async function checkLists(kind: FilteredKind, cases: Cases): Promise<void> {
  for (const [filters, expected] of cases) {
    const printed = await lab.run(...kind.ls.split(" "), ...flags(filters));
    const found = { command: fixtureNames(printed), api: await listFixtures(api, kind, query(filters)) };
    assert.deepEqual(found, { command: expected, api: expected }, filters);
  }
}

async function checkPrunes(
  kind: FilteredKind,
  { command, path, all }: NonNullable<FilteredKind["prune"]>,
): Promise<void> {
  const frontEnds: Record<string, (filters: string) => Promise<boolean>> = {
    command: async (filters) => (await lab.tsswarm("m1", [...command.split(" "), "-f", ...flags(filters)])).code === 0,
    api: async (filters) => (await api.call(`POST ${path}?${query(`${filters} ${all}`)}`)).status === 200,
  };
  for (const [filters, kept] of PRUNES)
    for (const [name, prune] of Object.entries(frontEnds)) {
      await createFixtures(api, kind);
      const found = { succeeded: await prune(filters), kept: await listFixtures(api, kind) };
      assert.deepEqual(found, { succeeded: kept !== undefined, kept: kept ?? ALL }, `${name}: ${filters}`);
    }
  await api.ok(`POST ${path}?${query(all)}`);
  assert.equal(await listFixtures(api, kind), "");
}

test("nodes must have every label", async () => {
  await lab.run("node", "update", "--label-add", "a=1", "--label-add", "b=2", "m1");
  for (const [filters, count] of [
    ["node.label=a node.label=b=2 role=Manager", 1],
    ["node.label=a node.label=c", 0],
  ] as const) {
    assert.equal(await lab.run("node", "ls", "--format={{.Hostname}}", ...flags(filters)), "m1\n".repeat(count));
    assert.equal((await api.ok<unknown[]>(`GET /nodes?${query(filters)}`)).length, count);
  }
});

test("events must have every label", async () => {
  await api.ok("POST /containers/create?name=gone", { Image: DEMO, Labels: { a: "1" } });
  await api.ok("DELETE /containers/gone");
  for (const [filters, count] of [
    ["event=create label=a=1 label=name=gone", 1],
    ["event=create label=b label=name=gone", 0],
  ] as const) {
    const printed = await lab.run("events", "--since=1h", "--until=now", ...flags(filters));
    const { text } = await api.call(`GET /events?since=1&until=${Date.now() / 1_000}&${query(filters)}`);
    assert.deepEqual([printed.split("\n").length - 1, text.split("\n").length - 1], [count, count], filters);
  }
});

test("system prune removes nothing if any step rejects a filter, and applies valid filters to every kind", async () => {
  const kinds = FILTERED_KINDS.filter(({ name }) => name === "containers" || name === "cluster networks");
  const kept = (): Promise<string[]> => Promise.all(kinds.map((kind) => listFixtures(api, kind)));
  for (const kind of kinds) await createFixtures(api, kind);
  for (const filters of ["until=1h until=0s", "until=soon", "dangling=true"])
    assert.equal((await lab.tsswarm("m1", ["system", "prune", "-f", ...flags(filters)])).code, 1, filters);
  assert.deepEqual(await kept(), [ALL, ALL]);
  await lab.run("system", "prune", "-f", ...flags("label=a label=b"));
  assert.deepEqual(await kept(), ["a b none", "a b none"]);
  await lab.run("system", "prune", "-f");
  assert.deepEqual(await kept(), ["", ""]);
});

for (const kind of FILTERED_KINDS)
  test(`${kind.name}: the CLI and the API select the same objects`, async () => {
    await createFixtures(api, kind);
    const byName = { pattern: BY_PATTERN, prefix: BY_PREFIX, none: [] }[kind.nameFilter];
    await checkLists(kind, [...BY_LABEL, ...byName]);
    if (kind.prune !== undefined) await checkPrunes(kind, kind.prune);
  });

test("tasks are selected by the labels of their service", async () => {
  const services = ALL.split(" ").map((name) => `x-${name}`);
  await lab.until((view) => services.every((name) => view.tasks(name).length > 0) || undefined);
  for (const [filters, expected] of BY_LABEL) {
    assert.equal(fixtureNames(await lab.run("service", "ps", ...flags(filters), ...services)), expected);
    assert.equal((await api.ok<unknown[]>(`GET /tasks?${query(filters)}`)).length, expected === "" ? 0 : 1);
  }
  // None of them has a node.
  assert.equal(await lab.run("service", "ps", "-q", "--filter=node=self", ...services), "");
});
