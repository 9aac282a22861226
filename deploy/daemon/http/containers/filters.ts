// The filters of `docker ps`.

import { type AgentComponents, type ContainerView, uniqueNameOf } from "../../../../agent/index.ts";
import { unlessCode } from "../../../../proto/base/errors.ts";
import type { Filter } from "../../../../proto/gen/control.ts";
import {
  type FilterTable,
  type FilterTest,
  byBoolean,
  byLabels,
  byPattern,
  compileFilters,
  invalidFilter,
  oneOf,
  filterValues,
} from "../../../../proto/model/filters.ts";
import { printPort } from "../../../../proto/model/network/port.ts";
import { requestedConfigOf } from "../../../docker/json/container/requested.ts";
import { exposedPorts } from "../../../docker/json/container/read-network.ts";
import { exposedOf } from "./network-json.ts";

const STATES = ["created", "restarting", "running", "removing", "paused", "exited", "dead"];

const PLAIN: FilterTable<ContainerView> = {
  exited: (value) => {
    if (!/^-?\d+$/.test(value)) throw invalidFilter(`exited=${value}`, "it must be an exit code");
    return ({ state }) => state.status === "exited" && state.exitCode === Number(value);
  },
  expose: byPort("expose", (view) => exposedOf(view, requestedConfigOf(view.config))),
  health: oneOf("health", ["starting", "healthy", "unhealthy", "none"], ({ state }) => state.health?.status ?? "none"),
  id: (value) => (view) => view.id.startsWith(value),
  "is-task": byBoolean(({ owner }) => owner === "task"),
  isolation: oneOf("isolation", ["default", "process", "hyperv"], () => "default"),
  label: byLabels(({ config }) => config.container.labels),
  network: (value) => (view) =>
    view.networks.some(({ name, networkId }) => name === value || networkId.startsWith(value)),
  publish: byPort("publish", ({ ports }) => ports.flatMap(({ port }) => (port === undefined ? [] : [printPort(port)]))),
  status: oneOf("status", STATES, ({ state }) => state.status),
  volume: (value) => (view) => view.mounts.some(({ mount }) => mount.source === value || mount.target === value),
};

/** `views` has all containers, newest first. */
export async function filterContainers(
  views: readonly ContainerView[],
  filters: readonly Filter[],
  components: AgentComponents,
): Promise<ContainerView[]> {
  const { engine } = components;
  const descendants = new Map<string, ReadonlySet<string>>();
  for (const ref of filterValues(filters, "ancestor")) descendants.set(ref, await descendantImages(ref, components));
  const indexOf = (ref: string): number => views.map(({ id }) => id).indexOf(engine.find(ref).id);
  const holds = compileFilters(filters, {
    ancestor: (ref) => (view) => descendants.get(ref)?.has(view.imageId) === true,
    before: (ref) => among(views.slice(indexOf(ref) + 1)),
    since: (ref) => among(views.slice(0, indexOf(ref))),
    name: byPattern(views, (view) => [view.name, uniqueNameOf(view)].flatMap((name) => [name, `/${name}`])),
    ...PLAIN,
  } satisfies FilterTable<ContainerView>);
  return views.filter(holds);
}

function among(views: readonly ContainerView[]): (view: ContainerView) => boolean {
  const all = new Set(views);
  return (view) => all.has(view);
}

function byPort(key: string, portsOf: (view: ContainerView) => readonly string[]): FilterTest<ContainerView> {
  return (value) => {
    const wanted = new Set(exposedPorts([value]));
    if (wanted.size === 0)
      throw invalidFilter(`${key}=${value}`, "it must be a port or a range, such as 80 or 8000-8080/udp");
    return (view) => portsOf(view).some((port) => wanted.has(port));
  };
}

/** Returns the IDs of an image and of the images built on top of it. */
async function descendantImages(ref: string, { images }: AgentComponents): Promise<ReadonlySet<string>> {
  const base = await images.inspect(ref).catch(unlessCode("NotFound"));
  if (base === undefined) return new Set();
  const over = (await images.list()).filter(
    ({ layers }) => layers.length > base.layers.length && base.layers.every((layer, at) => layers[at] === layer),
  );
  return new Set([base, ...over].map(({ id }) => id));
}
