// Serves the views behind the buttons and forms of actions.

import { notFound } from "../../../../proto/base/errors.ts";
import { printBytes, printCpus } from "../../../../proto/base/units.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { shortImageName } from "../../../../proto/model/image/service-image.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { completionsOf, isGlobal, isJob, replicasOf } from "../../../../proto/model/service/mode.ts";
import { splitVariable } from "../../../../proto/model/service/spec-diff.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { isPaused, isUpdateInProgress } from "../../../../proto/model/service/update-plan.ts";
import type { ActionStreams, ActionViews, ServiceAbilities } from "../../api/actions.ts";
import { byText } from "../../api/order.ts";
import { serveAction } from "../actions/serve.ts";
import { autoscaleFields } from "../actions/service/resolve.ts";
import { requireRoute, routeForm } from "../actions/service/route.ts";
import type { Snapshot } from "../../../client/queries/snapshot.ts";
import type { StreamHandlers, ViewHandlers } from "../handlers.ts";
import { requireNode } from "./find.ts";

export const ACTION_VIEWS: ViewHandlers<ActionViews> = {
  serviceAbilities: {
    load: ({ snapshot }, params) => {
      const { previousSpec, spec, updateStatus } = serviceIn(snapshot, params.service);
      const hasPrevious = previousSpec !== undefined;
      const stack = spec.labels[STACK_LABEL] ?? "";
      return { stack, isJob: isJob(spec), canScale: !isGlobal(spec), hasPrevious, update: updateOf(updateStatus) };
    },
  },
  serviceForm: {
    load: ({ snapshot }, params) => {
      const { spec } = serviceIn(snapshot, params.service);
      const { container, limits, reservations } = spec.task;
      const text = (value: number, print: (value: number) => string): string => (value === 0 ? "" : print(value));
      return {
        isJob: isJob(spec),
        replicas: replicasOf(spec) ?? completionsOf(spec) ?? 0,
        autoscale: autoscaleFields(spec),
        image: shortImageName(container),
        env: [...new Map(container.env.map(splitVariable))],
        limits: {
          "limit-cpu": text(limits.nanoCpus, printCpus),
          "limit-memory": text(limits.memoryBytes, printBytes),
          "limit-pids": text(limits.pids, String),
          "reserve-cpu": text(reservations.nanoCpus, printCpus),
          "reserve-memory": text(reservations.memoryBytes, printBytes),
        },
      };
    },
  },
  routeForm: {
    load: ({ snapshot }, { route = "", service }) => routeForm(requireRoute(serviceIn(snapshot, service).spec, route)),
  },
  nodeLabels: {
    load: ({ snapshot }, { node }) =>
      Object.entries(requireNode(snapshot, node).spec.labels).sort(([a], [b]) => byText(a, b)),
  },
  nodeAbilities: {
    load: ({ snapshot }, params) => {
      const node = requireNode(snapshot, params.node);
      const { availability } = node.spec;
      return {
        name: nodeName(node),
        canDrain: availability !== NodeSpec_Availability.DRAIN,
        canActivate: availability !== NodeSpec_Availability.ACTIVE,
      };
    },
  },
};

export const ACTION_STREAMS: StreamHandlers<ActionStreams> = { action: serveAction };

function serviceIn({ services }: Snapshot, ref = ""): NormalizedService {
  const service = services.get(ref) ?? services.values().find((each) => !each.pendingDelete && each.spec.name === ref);
  if (service === undefined) throw notFound(`service ${ref} not found`);
  return service;
}

function updateOf(status: NormalizedService["updateStatus"]): ServiceAbilities["update"] {
  if ((status?.canary ?? 0) > 0) return "canary";
  if (isPaused(status)) return "paused";
  return isUpdateInProgress(status) ? "running" : "none";
}
