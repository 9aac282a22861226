// The filters of `docker ps`.

import { runInNewContext } from "node:vm";
import type { ContainerView } from "../../../agent/index.ts";
import { SwarmError, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Filter } from "../../../proto/gen/control.ts";
import { type FilterTable, type FilterTest, compileFilters, hasLabel, oneOf } from "../../../proto/model/filters.ts";
import { printPort } from "../../../proto/model/port.ts";
import { askedOf } from "../../docker/container/asked.ts";
import { exposedPorts } from "../../docker/container/read-network.ts";
import type { Machine } from "../../node/machine.ts";
import { exposedOf } from "./network-json.ts";

const STATES = ["created", "restarting", "running", "removing", "paused", "exited", "dead"];
const PATTERN_MS_MAX = 1_000;

const PLAIN: FilterTable<ContainerView> = {
  exited: (value) => {
    if (!/^-?\d+$/.test(value)) throw invalid(`exited=${value}`, "it is an exit code");
    return ({ state }) => state.status === "exited" && state.exitCode === Number(value);
  },
  expose: byPort("expose", (view) => exposedOf(view, askedOf(view.config))),
  health: oneOf("health", ["starting", "healthy", "unhealthy", "none"], ({ state }) => state.health?.status ?? "none"),
  id: (value) => (view) => view.id.startsWith(value),
  "is-task": (value) => {
    if (!/^(true|false|1|0)$/.test(value)) throw invalid(`is-task=${value}`, "it is true or false");
    return ({ owner }) => (owner === "task") === (value === "true" || value === "1");
  },
  isolation: oneOf("isolation", ["default", "process", "hyperv"], () => "default"),
  label: (value) => (view) => hasLabel(view.config.container.labels, value),
  network: (value) => (view) =>
    view.networks.some(({ name, networkId }) => name === value || networkId.startsWith(value)),
  publish: byPort("publish", ({ ports }) => ports.flatMap(({ port }) => (port === undefined ? [] : [printPort(port)]))),
  status: oneOf("status", STATES, ({ state }) => state.status),
  volume: (value) => (view) => view.mounts.some(({ mount }) => mount.source === value || mount.target === value),
};

/** Newest first. */
export async function filtered(filters: readonly Filter[], machine: Machine): Promise<ContainerView[]> {
  const { engine } = machine;
  const descendants = new Map<string, ReadonlySet<string>>();
  for (const ref of filters.find(({ key }) => key === "ancestor")?.values ?? [])
    descendants.set(ref, await imagesOver(ref, machine));
  const views = engine.list().map((container) => container.view());
  const placeOf = (ref: string): number => views.map(({ id }) => id).indexOf(engine.find(ref).id);
  const holds = compileFilters(filters, {
    ancestor: (ref) => (view) => descendants.get(ref)?.has(view.imageId) === true,
    before: (ref) => among(views.slice(placeOf(ref) + 1)),
    since: (ref) => among(views.slice(0, placeOf(ref))),
    name: (pattern) => among(named(views, pattern)),
    ...PLAIN,
  } satisfies FilterTable<ContainerView>);
  return views.filter(holds);
}

function among(views: readonly ContainerView[]): (view: ContainerView) => boolean {
  const all = new Set(views);
  return (view) => all.has(view);
}

/** A pattern that repeats or branches can take years to fail, and so runs with a time limit. */
function named(views: readonly ContainerView[], pattern: string): ContainerView[] {
  try {
    const form = pattern.startsWith("(?i)") ? new RegExp(pattern.slice(4), "i") : new RegExp(pattern);
    const select = (): ContainerView[] => views.filter(({ name }) => form.test(name) || form.test(`/${name}`));
    if (!/[*+?{(]/.test(pattern)) return select();
    return runInNewContext("select()", { select }, { timeout: PATTERN_MS_MAX }) as ContainerView[];
  } catch (error) {
    throw invalid(`name=${pattern}`, error instanceof SyntaxError ? errorText(error) : "it takes too long to match");
  }
}

function byPort(key: string, portsOf: (view: ContainerView) => readonly string[]): FilterTest<ContainerView> {
  return (value) => {
    const wanted = new Set(exposedPorts([value]));
    if (wanted.size === 0) throw invalid(`${key}=${value}`, "it is a port or a range, such as 80 or 8000-8080/udp");
    return (view) => portsOf(view).some((port) => wanted.has(port));
  };
}

/** Ids of an image and of those that add layers to it. */
async function imagesOver(ref: string, { images }: Machine): Promise<ReadonlySet<string>> {
  try {
    const base = await images.inspect(ref);
    const over = (await images.list()).filter(
      ({ layers }) => layers.length > base.layers.length && base.layers.every((layer, at) => layers[at] === layer),
    );
    return new Set([base, ...over].map(({ id }) => id));
  } catch (error) {
    if (isSwarmError(error, "NotFound")) return new Set();
    throw error;
  }
}

function invalid(filter: string, reason: string): SwarmError {
  return new SwarmError("InvalidArgument", `invalid filter '${filter}': ${reason}`);
}
