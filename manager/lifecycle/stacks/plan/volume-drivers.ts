// Rejects a stack whose tasks would wait for a volume driver that no node has. Where a node may yet have it, it warns.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import type { StreamFrame } from "../../../../proto/gen/streams.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedService } from "../../../../proto/model/objects.ts";
import { PLUGIN_GUIDE, isPlugin } from "../../../../proto/model/volume/drivers.ts";
import { type NodeQueryDeps, queryEach, queryNode } from "../../../mechanisms/calls/query-nodes.ts";
import { serviceWithCounts } from "../../services/counts.ts";
import type { Draft } from "./draft.ts";
import { belongsTo } from "../../services/ownership/stack-members.ts";
import type { StackObstacle } from "../../../../proto/gen/stacks.ts";
import { deployedServices } from "../../../persistence/store/lookups.ts";

const RESPONSE_TIMEOUT_MS = 5_000;
/** The directories through which a container can add a plugin. */
const PLUGIN_DIR = /\/docker\/plugins(?:\/|$)|\/run(?:\/docker)?\/?$/;

/** Call this after all steps are simulated. Throws FailedPrecondition. */
export async function checkVolumeDrivers(deps: NodeQueryDeps, draft: Draft, signal: AbortSignal): Promise<void> {
  const nodes = draft.real.nodes.all();
  const services = deployedServices(draft.view);
  const described = nodes.flatMap((node) => (isDown(node) ? [] : (node.description.volumeSupport?.drivers ?? [])));
  const uses = services
    .filter(({ spec }) => belongsTo(spec, draft.stack))
    .flatMap((service) =>
      service.spec.task.container.mounts.map(({ source, volumeDriver: driver }) => ({ service, source, driver })),
    )
    .filter(({ driver }) => isPlugin(driver) && !described.includes(driver));
  if (uses.length === 0) return;
  const answers = await Array.fromAsync(
    queryEach(nodes, async (node) => ({ node, drivers: await driversOf(deps, node, signal) })),
  );
  const provider = services.find((service) => mayStartPlugin(draft, service));
  const errors: StackObstacle[] = [];
  for (const [driver, users] of Map.groupBy(uses, (use) => use.driver)) {
    const possible = answers.filter(({ drivers }) => drivers?.includes(driver) ?? true);
    if (possible.some(({ drivers, node }) => drivers !== undefined && !isDown(node))) continue;
    const names = [...new Set(users.map(({ service }) => service.spec.name))].sort().join(", ");
    const problem = `no available node reports volume driver ${driver}, which is used by ${names}`;
    const advice = `${problem}: start its plugin first, or change the driver (${PLUGIN_GUIDE})`;
    if (provider !== undefined)
      draft.warnings.push(
        asWarning("tasks-wait", `${problem}: its tasks wait until ${provider.spec.name} provides it`),
      );
    else if (possible.length === 0 && users.some(({ service }) => startsTasks(draft, service)))
      errors.push({ subject: `volume ${users[0]?.source}`, field: "driver", message: advice });
    else draft.warnings.push(asWarning("tasks-wait", advice));
  }
  if (draft.obstacles !== undefined) draft.obstacles.push(...errors);
  else if (errors.length > 0) throw preconditionError(errors.map(({ message }) => message).join("\n"));
}

/** Queries the node, because its description lacks a plugin that has just started. Undefined if it is unknown. */
async function driversOf(
  deps: NodeQueryDeps,
  node: NormalizedNode,
  signal: AbortSignal,
): Promise<readonly string[] | undefined> {
  if (isDown(node)) return node.description.volumeSupport?.drivers;
  let drivers: readonly string[] | undefined;
  const take = (frame: StreamFrame["frame"]): boolean => {
    if (frame?.$case !== "volumes") return true;
    drivers = frame.value.drivers?.names;
    return false;
  };
  const kind = { $case: "volumes", value: { sizes: false, labels: [], drivers: true } } as const;
  await queryNode(deps, { node, kind, ms: RESPONSE_TIMEOUT_MS, take }, signal);
  return drivers;
}

function startsTasks({ steps }: Draft, { spec: { mode, name } }: NormalizedService): boolean {
  const isStopped = mode.$case === "replicated" && mode.value.replicas === 0;
  return !isStopped && steps.some(({ step }) => step.service?.name === name);
}

function mayStartPlugin(draft: Draft, service: NormalizedService): boolean {
  const binds = service.spec.task.container.mounts.filter(({ type }) => type === Mount_Type.BIND);
  if (!binds.some(({ source, target }) => PLUGIN_DIR.test(source) || PLUGIN_DIR.test(target))) return false;
  const { desiredTasks, runningTasks } = serviceWithCounts(draft.real, service);
  return startsTasks(draft, service) || runningTasks < desiredTasks;
}
