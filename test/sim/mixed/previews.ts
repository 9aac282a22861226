// Deploys, renews and expires previews that have a replicated volume. In the end, none of them may be left. A rival
// stack that claims the main stack's volume must always be rejected.

import { liveServiceNamed } from "../../../manager/persistence/store/lookups.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { unlessCode } from "../../../proto/base/errors.ts";
import { StackService, StackSpec } from "../../../proto/gen/stacks.ts";
import { ExpiryState, hasExpired } from "../../../proto/model/service/expiry.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { singleCopy, specOf } from "../../support/clusters/volume-cluster.ts";
import type { Command, Feature, World } from "./feature.ts";
import { DB, REPLICATED, UNDO_VOLUMES } from "./stack.ts";

export function previews({ fail, seed }: World): Feature {
  const expired = new Set<string>();
  const deploy: Command = ({ control }) => {
    const name = `pr${expired.size}`;
    const options = { volumeLabels: { [STACK_LABEL]: name }, volumeOptions: { size: "auto", replicas: "2" } };
    const spec = specOf(`${name}_db`, [singleCopy(`${name}_data`, options)], { labels: { exempt: "empty" } });
    const stack = { ...StackSpec.create({ name }), services: [{ ...StackService.create(), spec }] };
    return collectPages(control.deployStack(stackMessages(stack, { expiresMs: 5_000, timeoutMs: 20_000 }), LOCAL));
  };
  const claim: Command = async ({ control, store }) => {
    const spec = specOf("rival_db", [singleCopy(REPLICATED, { volumeLabels: { [STACK_LABEL]: "rival" } })]);
    const stack = { ...StackSpec.create({ name: "rival" }), services: [{ ...StackService.create(), spec }] };
    if (liveServiceNamed(store.view(), DB) === undefined) return;
    const accepted = await collectPages(control.deployStack(stackMessages(stack, {}), LOCAL)).catch(
      unlessCode("FailedPrecondition"),
    );
    if (accepted !== undefined) fail(`another stack may write to volume ${REPLICATED}`);
  };
  const deployBoth: Command = (leader) => Promise.all([deploy(leader), claim(leader)]);
  const isIn = (state: ExpiryState) => (view: ReadTx) => view.expirations.all().some((each) => each.state === state);
  return {
    ...(seed % 3 === 0 && { commands: [deployBoth] }),
    isRare: true,
    look: (view) => {
      for (const { stack } of view.expirations.all().filter(hasExpired)) expired.add(stack);
      for (const { volume, work } of view.volumeJobs.all())
        if (work?.$case === "remove" && !UNDO_VOLUMES.includes(volume) && !expired.has(volume.replace(/_data$/, "")))
          fail(`volume ${volume} is deleted although its stack has not expired`);
    },
    // A state restore pauses them.
    repair: async ({ control, store }) => {
      for (const { lifetimeMs, stack } of store.view().expirations.all())
        if (lifetimeMs === 0) await control.removeStack({ stack, requestId: "", expire: true }, LOCAL);
    },
    restProblem: (view) => {
      const left = view.expirations.all()[0] ?? view.volumes.all().find(({ expiryId }) => expiryId !== undefined);
      return left && `an expiry does not end: ${JSON.stringify(left)}`;
    },
    phases: { "expiry: stopping": isIn(ExpiryState.EXPIRED), "expiry: deleting": isIn(ExpiryState.DELETING) },
  };
}
