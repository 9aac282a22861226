// Deploys a stack whose data has one writer in every file, while that service is renamed or hands the data to another,
// with or without `--prune`, and with releases that roll back.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import { Mount_Type, UpdateConfig_FailureAction } from "../../../proto/gen/specs.ts";
import { StackService, StackSpec } from "../../../proto/gen/stacks.ts";
import { hasEnded } from "../../../proto/model/service/stack.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { WORKERS } from "../initial-objects.ts";
import type { Running } from "../machine.ts";
import type { Situation } from "./situations.ts";
import { MONITOR_MS, pick } from "./specs.ts";

const DATA_STACK = "data";
const NAMES = ["data_a", "data_b"];

export async function deployHandover({ leading, store }: Running, random: Random): Promise<Situation | undefined> {
  const view = store.view();
  if (leading === undefined || !view.deployments.byStack(DATA_STACK).every(hasEnded)) return undefined;
  const before = view.services
    .all()
    .find(({ spec }) => NAMES.includes(spec.name) && spec.task.container.mounts.length > 0);
  const writer = pick(
    random,
    NAMES.filter((name) => name !== before?.spec.name),
  );
  const names = pick(random, [NAMES, [writer]]);
  const services = names.map((name) => {
    const mounts = name === writer ? [{ type: Mount_Type.VOLUME, source: "handed-over", target: "/data" }] : [];
    const container = { image: pick(random, ["good:1", "good:1", "good:1", "crash:1"]), mounts };
    const update = {
      monitorMs: MONITOR_MS,
      progressDeadlineMs: 8_000,
      failureAction: UpdateConfig_FailureAction.ROLLBACK,
    };
    const rollback = { ...update, failureAction: UpdateConfig_FailureAction.CONTINUE };
    const placement = { constraints: [`node.id==${WORKERS[0]}`] };
    return StackService.create({ spec: { name, update, rollback, task: { container, placement } } });
  });
  const options = { prune: random.float() < 0.5, timeoutMs: 20_000 };
  const messages = stackMessages({ ...StackSpec.create({ name: DATA_STACK }), services }, options);
  try {
    await collectPages(leading.control.deployStack(messages, LOCAL));
  } catch (error) {
    if (isSwarmError(error, "FailedPrecondition")) return "renames rejected without --prune";
    throw error;
  }
  if (before === undefined) return undefined;
  return names === NAMES ? "volumes handed to another service" : "renames with --prune";
}
