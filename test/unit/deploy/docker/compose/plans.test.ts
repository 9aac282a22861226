// Plans every public file of the suite that Docker accepts on real managers. Each either succeeds, at most with the
// --ignore that its error names, or fails for a listed reason.
// External objects are created first, and secrets and configs get placeholder contents.

import assert from "node:assert/strict";
import { loadStack } from "../../../../../deploy/client/operations/stack/load.ts";
import { loadProject } from "../../../../../deploy/docker/compose/load.ts";
import { createMessage } from "../../../../../deploy/docker/compose/stack/scope.ts";
import { errorText } from "../../../../../proto/base/errors.ts";
import { StackSpec } from "../../../../../proto/gen/stacks.ts";
import { PREDEFINED_NETWORKS } from "../../../../../proto/model/network/driver.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { type Case, casesOf, testEachCase } from "./support/suite.ts";

const DATA = Buffer.from("made up");

const REFUSED: readonly (readonly [RegExp, readonly number[]])[] = [
  // Features that Docker supports and tsswarm does not.
  [/:\d+: volume \S+ invalid volume driver .* managed plugins are not supported/, [79, 83]],
  [/no available node reports volume driver pxd/, [297]],
  // Ports that Docker would publish on all addresses.
  [/:\d+: port \d+ cannot be published only on 127.0.0.1/, [58, 192, 269]],
  // Files that Docker cannot run either: partial projects, build-only files, and variables with placeholder values.
  [
    /:\d+: .*no image specified/,
    [52, 53, 56, 61, 139, 146, 147, 148, 173, 178, 218, 219, 229, 233, 257, 258, 259, 260, 261, 262, 263, 264],
  ],
  [/:\d+: .*invalid reference format/, [64, 106, 232, 234, 298]],
  [/:\d+: service \S+ undefined (network|volume)/, [35, 71, 72, 85, 86, 136, 196, 197, 225, 246, 282]],
  [/:\d+: invalid (type|mount)/, [22, 24, 26, 28, 36]],
  [/name "_default" is not valid/, [230]],
  [/config name "\S+" is not valid: only 64 /, [296]],
  [/it must be "IP NAME \[NAME/, [92]],
  [/invalid characters for a local volume name/, [236]],
];

function externalsOf(stack: StackSpec): StackSpec {
  const tasks = stack.services.flatMap(({ spec }) => spec?.task ?? []);
  const missing = (kind: "networks" | "secrets" | "configs", used: readonly string[]): readonly string[] =>
    [...new Set(used)].filter((name) => !stack[kind].some((each) => each.name === name));
  const files = (kind: "secrets" | "configs"): readonly { name: string; data: Buffer }[] =>
    missing(
      kind,
      tasks.flatMap(({ container }) => container?.[kind] ?? []).map(({ name }) => name),
    ).map((name) => ({ name, data: DATA }));
  const networks = missing(
    "networks",
    tasks.flatMap((task) => task.networks).map(({ target }) => target),
  );
  return createMessage(StackSpec, {
    name: "shop",
    networks: networks.filter((name) => !PREDEFINED_NETWORKS.includes(name)).map((name) => ({ name })),
    secrets: files("secrets"),
    configs: files("configs"),
    services: [{ spec: { name: "other", task: { container: { image: "good:1" } } } }],
  });
}

function load({ request }: Case, ignore: readonly string[]) {
  const project = loadProject({ ...request, interpolates: true, files: { ...request.files, bytes: () => DATA } });
  // The paths are checked only for builds.
  return { project, ...loadStack({ name: "app", ignore }, () => undefined, { ...project, paths: undefined as never }) };
}

/** As a user who follows the error's advice once. */
function loadAsAdvised(each: Case): ReturnType<typeof load> {
  try {
    return load(each, []);
  } catch (error) {
    const [, names] = /add --ignore (\S+)$/.exec(errorText(error)) ?? [];
    if (names === undefined) throw error;
    return load(each, names.split(","));
  }
}

async function plan(each: Case): Promise<void> {
  const { project, spec } = loadAsAdvised(each);
  const cluster = new StackCluster();
  await cluster.deploy(externalsOf(spec));
  const { steps } = await cluster.send(spec, { dryRun: true });
  const planned = new Set(steps.map(({ name }) => name));
  for (const key of Object.keys(project.model.services ?? {})) assert.ok(planned.has(`app_${key}`), key);
}

testEachCase(
  "a plan",
  casesOf("public").filter(({ isAccepted }) => isAccepted),
  async (each) => {
    const [message] = REFUSED.find(([, numbers]) => numbers.includes(each.number)) ?? [];
    await (message === undefined ? plan(each) : assert.rejects(plan(each), { name: "SwarmError", message }));
  },
);
