// Reads a task spec from the TaskTemplate of Docker's JSON. The managers validate the result. Pure.

import { PLACEMENT } from "../../../../proto/fields/placement.ts";
import { LIMITS, RESERVATIONS } from "../../../../proto/fields/resources.ts";
import { RESTART } from "../../../../proto/fields/restart.ts";
import { TASK } from "../../../../proto/fields/service.ts";
import {
  type GenericResource,
  NetworkAttachmentConfig,
  type Placement,
  type Resources,
  type TaskSpec,
} from "../../../../proto/gen/specs.ts";
import { withSwap } from "../../../../proto/model/task/swap.ts";
import { readMessage } from "../field-json.ts";
import type { Fields } from "../fields.ts";
import { readTaskContainer } from "./read-container.ts";

export function readTaskSpec(service: Fields): TaskSpec {
  const task = service.object("TaskTemplate");
  task.choice("Runtime", { "": true, container: true });
  const container = readTaskContainer(task);
  // Old clients send the networks next to the template instead of inside it.
  const networks = (task.objects("Networks").length > 0 ? task : service).objects("Networks");
  const resources = task.object("Resources");
  const reservations = resources.object("Reservations");
  return readMessage(TASK, task, {
    container,
    limits: readLimits(resources),
    reservations: readMessage(RESERVATIONS, reservations, readCounts(reservations, 0)),
    restart: readMessage(RESTART, task.object("RestartPolicy"), {}),
    placement: readPlacement(task.object("Placement"), { isPinned: container.imageDigest !== "" }),
    // Some tools send a timestamp here. Only a change of the value matters.
    forceUpdate: task.integer("ForceUpdate", { min: 0, max: 2 ** 64 }) % (2 ** 32 - 1),
    networks: networks.map((attachment) =>
      NetworkAttachmentConfig.create<Partial<NetworkAttachmentConfig>>({
        target: attachment.string("Target"),
        aliases: attachment.strings("Aliases"),
        driverOptions: attachment.stringMap("DriverOpts"),
      }),
    ),
  });
}

function readLimits(resources: Fields): Resources {
  const given = (key: string): number | undefined =>
    resources.has(key) ? resources.integer(key, { min: -1 }) : undefined;
  const [limits, swappiness] = [resources.object("Limits"), given("MemorySwappiness")];
  const memorySwappiness = swappiness === -1 ? undefined : swappiness;
  return withSwap(readMessage(LIMITS, limits, { ...readCounts(limits, -1), memorySwappiness }), given("SwapBytes"));
}

function readCounts(resources: Fields, pidsMin: number): Pick<Resources, "pids" | "generic"> {
  return {
    pids: Math.max(pidsMin, resources.integer("Pids", { min: Number.MIN_SAFE_INTEGER })),
    generic: readGeneric(resources.objects("GenericResources")),
  };
}

/** Docker lists each named unit separately. */
function readGeneric(resources: readonly Fields[]): readonly GenericResource[] {
  const { counted = [], named = [] } = Object.groupBy(resources, (each) =>
    each.has("NamedResourceSpec") ? "named" : "counted",
  );
  const units = named.map((each) => each.object("NamedResourceSpec"));
  return [
    ...counted
      .map((each) => each.object("DiscreteResourceSpec"))
      .map((each) => ({ kind: each.string("Kind"), count: each.integer("Value"), names: [] })),
    ...Map.groupBy(units, (unit) => unit.string("Kind"))
      .entries()
      .map(([kind, same]) => ({ kind, count: 0, names: same.map((unit) => unit.string("Value")) })),
  ];
}

/** The platforms sent with a pinned image belong to that image, and are replaced with it. */
function readPlacement(placement: Fields, { isPinned }: { readonly isPinned: boolean }): Placement {
  const platforms = placement
    .objects("Platforms")
    .map((one) => ({ architecture: one.string("Architecture"), os: one.string("OS") }));
  return readMessage(PLACEMENT, placement, {
    preferences: placement
      .objects("Preferences")
      .map((one) => ({ spread: one.object("Spread").string("SpreadDescriptor") })),
    platforms: isPinned ? [] : platforms,
    imagePlatforms: isPinned ? platforms : [],
  });
}
