// A deployer who shares the main stack, deploys a second one, and keeps asking for more replicas than their limit allows.
// No combination of deploys, rollbacks, restores from the trash, scaling and autoscaling may take them over it.

import type { ReadTx } from "../../../../manager/persistence/store/tx.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { UpdateServiceRequest } from "../../../../proto/gen/control.ts";
import { StackService, StackSpec } from "../../../../proto/gen/stacks.ts";
import { User, UserRole, UserSpec } from "../../../../proto/gen/users.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { normalizeUser } from "../../../../proto/model/users/user.ts";
import { withReplicaCount } from "../../../../proto/model/service/autoscale.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import { exported } from "../../../support/clusters/release-cluster.ts";
import { specOf } from "../../../support/clusters/volume-cluster.ts";
import { pick } from "../../updates/specs.ts";
import type { Command, Feature, World } from "../feature.ts";
import { STACK, WEB } from "../stack.ts";

const SHOP = "shop";
const LIMIT = 12;
const NAME = "ci";
const DEPLOYER: CallContext = { ...LOCAL, caller: { kind: "user", name: NAME, keyHash: NAME, addr: "ci:1" } };

export function deployer({ fail, fork, trace }: World): Feature {
  const random = fork();
  const counts = { "deployer's requests accepted": 0, "deployer's requests denied": 0 };
  /** The least that the main stack has used since the first request. An admin's deploy may grow it past the limit. */
  let mainUse: number | undefined;
  let requests = 0;
  const deploy: Command = ({ control }) => {
    const services = ["a", "b"].map((key) => {
      const { task, ...spec } = specOf(`${SHOP}_${key}`, [], { replicas: random.int(0, 3) });
      const container = { ...task.container, image: random.float() < 0.1 ? "bad:1" : "good:1" };
      return { ...StackService.create(), spec: { ...spec, task: { ...task, container } } };
    });
    trace(
      `${NAME} deploys ${services.map(({ spec }) => `${replicasOf(spec)} of ${spec.task.container.image}`).join()}`,
    );
    const options = { requestId: `${NAME}${(requests += 1)}`, timeoutMs: 15_000 };
    const stack = { ...StackSpec.create({ name: SHOP }), services };
    return collectPages(control.deployStack(stackMessages(stack, options), DEPLOYER));
  };
  const update: Command = ({ control, store }) => {
    const { id, meta, spec } = pick(random, [...servicesOf(store.view(), SHOP), ...store.view().services.byName(WEB)]);
    const changed = spec.autoscale
      ? { ...spec, autoscale: { ...spec.autoscale, max: LIMIT + 1 } }
      : withReplicaCount(spec, pick(random, [0, 1, 2, 3, 6, 6]));
    const rollbackTo = spec.name !== WEB && random.float() < 0.3 ? 0 : undefined;
    trace(`${NAME} ${rollbackTo === 0 ? "rolls back" : `scales to ${replicasOf(changed)}`} ${spec.name}`);
    const request = UpdateServiceRequest.create({ id, version: meta.version, rollbackTo });
    return control.updateService({ ...request, spec: changed }, DEPLOYER);
  };
  const remove: Command = ({ control }) => {
    trace(`${NAME} removes ${SHOP}`);
    return control.removeStack({ stack: SHOP, requestId: `${NAME}${(requests += 1)}` }, DEPLOYER);
  };
  const restore: Command = async (leader) => {
    const { control, store } = leader;
    const item = store
      .view()
      .trashItems.byName(SHOP)
      .find(({ isPurging }) => !isPurging);
    if (item === undefined) return deploy(leader);
    trace(`${NAME} restores ${SHOP}`);
    const [stack, exportedOptions] = await exported(control, { stack: SHOP, trashItemId: item.id });
    const options = { ...exportedOptions, requestId: `${NAME}${(requests += 1)}`, timeoutMs: 15_000 };
    return collectPages(control.deployStack(stackMessages(stack, options), DEPLOYER));
  };
  const choose = (view: ReadTx): Command => {
    if (servicesOf(view, SHOP).length === 0) return restore;
    const share = random.float();
    return share < 0.15 ? deploy : share < 0.35 ? remove : update;
  };
  const act: Command = async (leader) => {
    const view = leader.store.view();
    const user = view.users.get(NAME);
    if (user?.suspended === true)
      await leader.control.updateUser(
        { ref: NAME, version: user.meta.version, spec: user.spec, suspended: false },
        LOCAL,
      );
    if (view.services.byName(WEB).length === 0) return;
    mainUse ??= useOf(view, STACK);
    try {
      await choose(view)(leader);
      counts["deployer's requests accepted"] += 1;
    } catch (error) {
      if (isSwarmError(error, "PermissionDenied")) counts["deployer's requests denied"] += 1;
      throw error;
    }
  };
  return {
    fill: (store) => {
      const spec = {
        name: NAME,
        role: UserRole.DEPLOYER,
        stacks: [STACK, SHOP],
        allow: ["image=*", "host=*.example.com", "host=*.b.example.com"],
      };
      const credentials = [{ keyHash: NAME, lifetimeMs: 0, expiresAtMs: Date.UTC(2100, 0) }];
      const user = {
        ...User.create({ id: NAME }),
        spec: { ...UserSpec.create({ limits: { replicas: LIMIT } }), ...spec },
        credentials,
      };
      return store.update((tx) => tx.users.create(normalizeUser(user)));
    },
    commands: [act],
    restored: ({ users }) => {
      if (users.get(NAME)?.suspended !== true) fail("a restored user is not suspended");
    },
    look: (view) => {
      if (mainUse === undefined) return;
      mainUse = Math.min(mainUse, useOf(view, STACK));
      const use = Math.max(mainUse + useOf(view, SHOP), view.services.byName(WEB)[0]?.spec.autoscale?.max ?? 0);
      if (use > LIMIT) fail(`the deployer may run ${use} replicas, and their limit is ${LIMIT}`);
    },
    repair: async ({ control, store }) => {
      if (servicesOf(store.view(), SHOP).length > 0)
        await control.removeStack({ stack: SHOP, requestId: `remove${(requests += 1)}` }, LOCAL);
    },
    situations: () => counts,
    restProblem: (view) => (servicesOf(view, SHOP).length > 0 ? `stack ${SHOP} is not removed` : undefined),
  };
}

function servicesOf(view: ReadTx, stack: string): readonly NormalizedService[] {
  return view.services.all().filter(({ pendingDelete, spec }) => !pendingDelete && spec.labels[STACK_LABEL] === stack);
}

function useOf(view: ReadTx, stack: string): number {
  return servicesOf(view, stack).reduce((sum, { spec }) => sum + (spec.autoscale?.max ?? replicasOf(spec) ?? 0), 0);
}
