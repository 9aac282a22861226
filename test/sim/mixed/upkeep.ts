// Work that needs no command: tasks crash, alerts are announced, a global service follows the nodes, and a lost node and
// an expired join token are pruned. In the end the workers must run nothing but the serving tasks.

import { createService } from "../../../manager/lifecycle/services/services.ts";
import { Webhook } from "../../../proto/gen/alerts.ts";
import { JoinToken } from "../../../proto/gen/join-tokens.ts";
import { Node, NodeStatus_State } from "../../../proto/gen/objects.ts";
import { normalizeNode } from "../../../proto/model/objects.ts";
import { withMeta } from "../../../proto/model/service/stack.ts";
import { isPaused } from "../../../proto/model/service/update-plan.ts";
import { TaskState, isServing, isTerminal } from "../../../proto/model/task/state.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { specOf } from "../../support/clusters/volume-cluster.ts";
import { describe } from "../agent.ts";
import { WORKERS } from "../initial-objects.ts";
import { EPOCH_MS } from "../process.ts";
import { pick } from "../updates/specs.ts";
import type { Feature, World } from "./feature.ts";

const DAY_MS = 86_400_000;
const EXPIRED = "expired";
const LOST = "lost-node";

export function upkeep({ containers, fork, hosts, seed, trace }: World): Feature {
  const random = fork();
  return {
    fill: async (store) => {
      const atMs = EPOCH_MS - DAY_MS + random.int(0, 30_000);
      const status = { state: NodeStatus_State.DOWN, downAtMs: atMs };
      await store.update((tx) => {
        for (const cluster of tx.clusters.all())
          tx.clusters.update({ ...cluster, spec: { ...cluster.spec, nodePruneAfterMs: DAY_MS } });
        tx.nodes.create(normalizeNode(Node.create({ id: LOST, description: describe(LOST), status })));
        tx.joinTokens.create(withMeta(JoinToken.create({ id: EXPIRED, expiresAtMs: atMs })));
        // Simulated managers store its messages, but send none.
        tx.webhooks.create(withMeta(Webhook.create({ id: "webhook" })));
      });
      const spec = specOf("monitor", [], { mode: { $case: "global", value: {} } });
      if (seed % 5 === 1) await createService({ store, random }, { spec }, LOCAL);
    },
    react: ({ store }) => {
      const task = store.view().tasks.get(pick(random, ["", ...containers.runningOn(pick(random, WORKERS))]));
      if (task !== undefined && random.float() < 0.06) {
        trace(`task ${task.id} of ${task.serviceName} crashes`);
        hosts.step(task.nodeId, task, TaskState.FAILED);
      }
      return Promise.resolve();
    },
    restProblem: (view) => {
      const serving = new Set(
        view.tasks
          .all()
          .filter(isServing)
          .map(({ id }) => id),
      );
      const live = view.tasks
        .all()
        .filter(({ nodeId, status }) => nodeId !== "" && !isTerminal(status.state))
        // A paused update keeps the successor that it has prepared.
        .filter(
          ({ desiredState, serviceId }) =>
            desiredState !== TaskState.READY || !isPaused(view.services.get(serviceId)?.updateStatus),
        );
      const ids = [...live.map(({ id }) => id), ...WORKERS.flatMap((id) => containers.runningOn(id))];
      const left = ids.find((id) => !serving.has(id)) ?? (view.nodes.get(LOST) ?? view.joinTokens.get(EXPIRED))?.id;
      return left && `${left} is left over`;
    },
  };
}
