// Sends the same generated requests to dockerd and to tsswarmd, and compares what the two respond.

import assert from "node:assert/strict";
import { after } from "node:test";
import { labNodePaths } from "../../../deploy/lab/lab.ts";
import { openTestLab } from "../../cluster/support/test-lab.ts";
import { ApiClient } from "../../support/servers/api-client.ts";
import { fc } from "../../support/fast-check.ts";
import { numberInEnv } from "../../support/whole-number.ts";
import { startDockerd } from "./dockerd.ts";

/** Two one-node swarms with the image `tsswarm/demo:1`. */
export interface Daemons {
  readonly docker: ApiClient;
  readonly tsswarm: ApiClient;
}

export interface Comparison<Input> {
  readonly inputs: fc.Arbitrary<Input>;
  /** TSSWARM_TEST_RUNS overrides it, unless it is 1 for a fixed input. */
  readonly runs: number;
  /** Returns the JSON to compare, without generated IDs and timestamps. `name` is unique to the input. */
  readonly observe: (api: ApiClient, input: Input, name: string) => Promise<unknown>;
  /** Intended differences, keyed by reason. The patterns match lines such as `.Spec.Init: false, not absent`. */
  readonly expected?: Readonly<Record<string, readonly RegExp[]>>;
}

/** Call this at the top of a test file. `name` has at most 6 letters. */
export async function openDaemons(name: string): Promise<Daemons> {
  const { lab } = await openTestLab({ name, workers: 0 });
  const dockerd = await startDockerd();
  after(() => dockerd.stop());
  return { docker: new ApiClient(dockerd.socket), tsswarm: new ApiClient(labNodePaths(lab.name, "m1").socket) };
}

let inputCount = 0;

/** Fails with every path that differs, each with the shortest input that shows it. */
export async function assertSameAsDocker<Input>(daemons: Daemons, comparison: Comparison<Input>): Promise<void> {
  const { inputs, observe, runs, expected = {} } = comparison;
  const patterns = Object.values(expected).flat();
  const reports = new Map<string, string>();
  for (const input of await fc.sample(inputs, {
    numRuns: runs === 1 ? 1 : (numberInEnv("TSSWARM_TEST_RUNS") ?? runs),
  })) {
    const name = `generated-${++inputCount}`;
    const [docker, tsswarm] = await Promise.all([
      observe(daemons.docker, input, name),
      observe(daemons.tsswarm, input, name),
    ]);
    for (const line of differences({ docker, tsswarm }, "")) {
      if (patterns.some((pattern) => pattern.test(line))) continue;
      const path = line.slice(0, line.indexOf(": "));
      const report = `${line}\n    for ${JSON.stringify(input)}`;
      if (report.length < (reports.get(path)?.length ?? Infinity)) reports.set(path, report);
    }
  }
  const heading = `tsswarmd differs from dockerd with seed ${fc.readConfigureGlobal().seed}:`;
  assert.ok(reports.size === 0, [heading, ...reports.values()].join("\n"));
}

/** One line per difference, with tsswarm's value first. List indexes are written as `[]`. */
function* differences({ docker, tsswarm }: Record<keyof Daemons, unknown>, path: string): Generator<string> {
  if (Array.isArray(docker) && Array.isArray(tsswarm) && docker.length === tsswarm.length)
    for (const index of docker.keys())
      yield* differences({ docker: docker[index], tsswarm: tsswarm[index] }, `${path}[]`);
  else if (isObject(docker) && isObject(tsswarm))
    for (const key of Object.keys({ ...docker, ...tsswarm }))
      yield* differences({ docker: docker[key], tsswarm: tsswarm[key] }, `${path}.${key}`);
  else if (docker !== tsswarm) yield `${path}: ${printed(tsswarm)}, not ${printed(docker)}`;
}

function printed(value: unknown): string {
  return value === undefined ? "absent" : JSON.stringify(value);
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Generates objects that have any subset of the keys. */
export function someOf(fields: Readonly<Record<string, fc.Arbitrary<unknown>>>): fc.Arbitrary<Record<string, unknown>> {
  const optional = (value: fc.Arbitrary<unknown>): fc.Arbitrary<unknown> => fc.oneof(fc.constant(undefined), value);
  return fc
    .record(Object.fromEntries(Object.entries(fields).map(([key, value]) => [key, optional(value)])))
    .map((object) => Object.fromEntries(Object.entries(object).filter(([, value]) => value !== undefined)));
}

/** Replaces each ID in the JSON with its name, so that the responses of two daemons can be compared. */
export function withNames(json: unknown, namesById: ReadonlyMap<string, string>): unknown {
  return JSON.parse(JSON.stringify(json), (_key, value: unknown) =>
    typeof value === "string" ? (namesById.get(value) ?? value) : value,
  );
}
