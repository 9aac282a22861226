// GET /containers/json and POST /containers/prune.

import { type ContainerView, legacyLinks } from "../../../../agent/index.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { compileFilters } from "../../../../proto/model/filters.ts";
import { byUntil, labelFilters } from "../../../../proto/model/prune-filters.ts";
import { requestedConfigOf } from "../../../docker/json/container/requested.ts";
import { listOrNull } from "../../../docker/json/container/host-config.ts";
import type { JsonObject } from "../../../docker/json/value.ts";
import type { ContainerSummary } from "../../../docker/json/responses.ts";
import type { ApiRequest } from "../server/request.ts";
import { JSON_TYPE, json } from "../server/response.ts";
import type { Backend, CheckedRoute, Route } from "../route.ts";
import { dockerSummary } from "./docker-form.ts";
import { filterContainers } from "./filters.ts";
import { mountsJson, sizesOf } from "./inspect.ts";
import { networkModeOf, networksJson, portsJson } from "./network-json.ts";
import { isRunning, statusText } from "./state-json.ts";
import { summaryForVersion } from "./versions.ts";

/**
 * Caches each summary's JSON without the closing brace. A stopped container's view keeps its identity until it changes.
 */
const cachedSummaries = new WeakMap<ContainerView, { readonly version: number; readonly text: string }>();

export const list: Route = async (request, backend) => {
  const { query, version } = request;
  const filters = query.filters();
  for (const key of ["since", "before"])
    if (query.string(key) !== "") filters.push({ key, values: [query.string(key)] });
  const limit = query.integer("limit") ?? 0;
  const wantsAll = query.boolean("all") || limit > 0 || filters.some(({ key }) => key === "status");
  const all = backend.components.engine.list().map((container) => container.view());
  const namesOf = namesAmong(all);
  const views = (await filterContainers(all, filters, backend.components))
    .filter(({ state }) => wantsAll || isRunning(state))
    .slice(0, limit > 0 ? limit : undefined);
  if (query.boolean("size")) return json(await sizedSummaries(views, backend, request));
  const nowMs = backend.clock.now();
  const texts = views.map((view) => {
    const cached = cachedSummaries.get(view);
    const text = cached?.version === version ? cached.text : JSON.stringify(summaryJson(view, version)).slice(0, -1);
    if (!isRunning(view.state)) cachedSummaries.set(view, { version, text });
    return `${text},"Names":${JSON.stringify(namesOf(view))},"Status":"${statusText(view.state, nowMs)}"}`;
  });
  return { kind: "whole", status: 200, headers: JSON_TYPE, body: `[${texts.join(",")}]\n` };
};

export async function sizedSummaries(
  views: readonly ContainerView[],
  backend: Backend,
  { signal, version }: ApiRequest,
): Promise<ContainerSummary[]> {
  const summaries: ContainerSummary[] = [];
  const namesOf = namesAmong(backend.components.engine.list().map((container) => container.view()));
  for (const view of views) {
    const sizes = await sizesOf(view, backend.components, signal);
    summaries.push({
      ...summaryJson(view, version),
      ...sizes,
      Names: namesOf(view),
      Status: statusText(view.state, backend.clock.now()),
    });
  }
  return summaries;
}

/** A container has a further name for each link to it. */
function namesAmong(all: readonly ContainerView[]): (view: ContainerView) => readonly string[] {
  const links = Map.groupBy(all.flatMap(legacyLinks), ({ target }) => target);
  return (view) => [view, ...(links.get(view.name) ?? [])].map(({ name }) => `/${name}`).sort();
}

/** Omits Status, which depends on the current time, and Names, which depends on other containers. */
function summaryJson(
  view: ContainerView,
  version: number,
): Omit<ContainerSummary, "Status" | "Names"> & { readonly ImageID: string; readonly HostConfig: JsonObject } {
  const { args, command, image, labels } = view.config.container;
  const requested = requestedConfigOf(view.config);
  const summary = {
    Id: view.id,
    Image: image,
    ImageID: view.imageId,
    Command: [...command, ...args].map((word, at) => (at > 0 && word.includes(" ") ? `'${word}'` : word)).join(" "),
    Created: Math.floor(view.createdAtMs / 1_000),
    Ports: portsJson(view, requested),
    Labels: labels,
    State: view.state.status,
    HostConfig: { NetworkMode: networkModeOf(view, requested) },
    NetworkSettings: { Networks: networksJson(view) },
    Mounts: mountsJson(view, requested),
  };
  return summaryForVersion(dockerSummary(summary, { view, requested }), view, version);
}

/** Skips task containers, which the cluster removes. */
export const prune: CheckedRoute<"POST /containers/prune"> = async ({ query, signal }, { clock, components }) => {
  const holds = compileFilters<ContainerView>(query.filters(), {
    ...labelFilters(({ config }) => config.container.labels),
    until: byUntil(({ createdAtMs }) => createdAtMs, clock.now()),
  });
  const deleted: string[] = [];
  let reclaimed = 0;
  for (const container of components.engine.list()) {
    const view = container.view();
    if (view.owner !== "person" || isRunning(view.state) || !holds(view)) continue;
    const { SizeRw } = await sizesOf(view, components, signal);
    try {
      await container.remove({ force: false, volumes: false });
      deleted.push(view.id);
      reclaimed += SizeRw;
    } catch (error) {
      // The container was started or removed in the meantime.
      if (!isSwarmError(error, "NotFound", "FailedPrecondition")) throw error;
    }
  }
  components.engine.events.publish({
    type: "container",
    action: "prune",
    id: "",
    attributes: { reclaimed: `${reclaimed}` },
  });
  return json({ ContainersDeleted: listOrNull(deleted), SpaceReclaimed: reclaimed });
};
