// Arranges the output of `service inspect --pretty` in groups.

import type { ClusterSpec } from "../../../../../proto/gen/specs.ts";
import type { NormalizedService } from "../../../../../proto/model/objects.ts";
import { type Section, isLines } from "../../../../client/describe/pretty.ts";
import { withNetworkNames } from "../../../../client/queries/network-names.ts";
import { serviceSections } from "../../../../client/describe/service/pretty.ts";
import type { ServiceSettings, Setting } from "../../../api/services.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";

/** The title for each top-level section, in display order. A section that is not listed belongs to "Service". */
const GROUPS: ReadonlyMap<string, string> = new Map([
  ["ContainerSpec", "Container"],
  ["", "Service"],
  ["Networks", "Network"],
  ["Endpoint Mode", "Network"],
  ["Ports", "Network"],
  ["Routes", "Network"],
  ["Resources", "Resources"],
  ["Placement", "Placement"],
  ["Healthcheck", "Health check"],
  ["RestartPolicy", "Restart policy"],
  ["UpdateConfig", "Update policy"],
  ["RollbackConfig", "Rollback policy"],
]);

export function serviceSettings(
  snapshot: Snapshot,
  service: NormalizedService,
  cluster: ClusterSpec | undefined,
): ServiceSettings {
  const named = withNetworkNames(service.spec, (id) => snapshot.networks.get(id)?.spec.name);
  const { container } = named.task;
  // The page conceals the environment, and shows statuses elsewhere.
  const spec = { ...named, task: { ...named.task, container: { ...container, env: [] } } };
  const sections = serviceSections(
    { ...service, spec, updateStatus: undefined, jobStatus: undefined, scaling: undefined },
    0,
    cluster,
  );
  const groups = new Map<string, Setting[]>([...GROUPS.values()].map((title) => [title, []]));
  const add = (section: Section, parent: string): void => {
    const [name, value] = section;
    const title = GROUPS.get(name);
    if (title !== undefined && typeof value !== "string" && !isLines(value)) for (const each of value) add(each, title);
    else groups.get(title ?? parent)?.push(...flatten(section));
  };
  for (const section of sections) add(section, "Service");
  return {
    groups: [...groups].map(([title, settings]) => ({ title, settings })).filter(({ settings }) => settings.length > 0),
    env: container.env,
  };
}

function flatten([name, value]: Section): readonly Setting[] {
  if (value.length === 0) return [];
  if (typeof value === "string") return [{ name: name.trim(), values: [value] }];
  if (isLines(value)) return [{ name, values: value }];
  const values = value.flatMap(flatten).map((inner) => `${inner.name}: ${inner.values.join(", ")}`);
  return flatten([name, values]);
}
