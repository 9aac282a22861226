// What tasks are made of, from the TaskTemplate of Docker's JSON. Pure; the managers check what it says.

import {
  type GenericResource,
  NetworkAttachmentConfig,
  Placement,
  Resources,
  RestartPolicy,
  RestartPolicy_Condition,
} from "../../../proto/gen/specs.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { WholeTaskSpec } from "../../../proto/model/objects.ts";
import type { Fields } from "../fields.ts";
import { readTaskContainer } from "./read-container.ts";
import { UINT32, saidMs } from "./read-values.ts";

export function readTaskSpec(service: Fields): WholeTaskSpec {
  const task = service.object("TaskTemplate");
  task.choice("Runtime", { "": true, container: true });
  const container = readTaskContainer(task);
  // Old clients have the networks beside the template.
  const networks = (task.objects("Networks").length > 0 ? task : service).objects("Networks");
  return {
    container,
    limits: readResources(task.object("Resources").object("Limits")),
    reservations: readResources(task.object("Resources").object("Reservations")),
    restart: readRestart(task.object("RestartPolicy")),
    placement: readPlacement(task.object("Placement"), { isPinned: container.imageDigest !== "" }),
    // Tools put the time here; all that counts is that it differs.
    forceUpdate: task.integer("ForceUpdate", { min: 0, max: 2 ** 64 }) % (2 ** 32 - 1),
    networks: networks.map((place) =>
      NetworkAttachmentConfig.create<Partial<NetworkAttachmentConfig>>({
        target: place.string("Target"),
        aliases: place.strings("Aliases"),
        driverOptions: place.stringMap("DriverOpts"),
      }),
    ),
  };
}

function readResources(resources: Fields): Resources {
  return Resources.create<Partial<Resources>>({
    nanoCpus: resources.integer("NanoCPUs"),
    memoryBytes: resources.integer("MemoryBytes"),
    pids: Math.max(0, resources.integer("Pids", { min: -1 })),
    generic: resources.objects("GenericResources").map(readGeneric),
  });
}

function readGeneric(resource: Fields): GenericResource {
  if (resource.has("NamedResourceSpec"))
    throw resource.invalid("NamedResourceSpec", "a service reserves a number of a resource: use DiscreteResourceSpec");
  const counted = resource.object("DiscreteResourceSpec");
  return { kind: counted.string("Kind"), count: counted.integer("Value"), names: [] };
}

function readRestart(policy: Fields): RestartPolicy {
  const { ANY, NONE, ON_FAILURE } = RestartPolicy_Condition;
  return RestartPolicy.create({
    condition: policy.choice("Condition", { "": ANY, any: ANY, "on-failure": ON_FAILURE, none: NONE }),
    delayMs: saidMs(policy, "Delay", DEFAULTS.restartDelayMs),
    maxAttempts: policy.integer("MaxAttempts", UINT32),
    windowMs: policy.durationMs("Window"),
  });
}

/** The platforms beside a pinned image are that image's, and go when it goes. */
function readPlacement(placement: Fields, { isPinned }: { readonly isPinned: boolean }): Placement {
  const platforms = placement
    .objects("Platforms")
    .map((one) => ({ architecture: one.string("Architecture"), os: one.string("OS") }));
  return Placement.create<Partial<Placement>>({
    constraints: placement.strings("Constraints"),
    preferences: placement
      .objects("Preferences")
      .map((one) => ({ spread: one.object("Spread").string("SpreadDescriptor") })),
    maxReplicasPerNode: placement.integer("MaxReplicas", UINT32),
    ...(isPinned ? { imagePlatforms: platforms } : { platforms }),
  });
}
