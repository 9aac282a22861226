// Canaries, rollbacks and secret rotations beside the deploys. The checks of `--updates` apply to the stateless service.

import { findService } from "../../../manager/lifecycle/services/services.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { SteerUpdateRequest_Action as Steer } from "../../../proto/gen/control.ts";
import { FileKind } from "../../../proto/gen/files.ts";
import { type UpdateStatus, UpdateStatus_State as State } from "../../../proto/gen/objects.ts";
import { hasEnded } from "../../../proto/model/service/stack.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { passwordFile } from "../../support/fixtures/password-file.ts";
import { UpdateChecks } from "../updates/checks.ts";
import { pick } from "../updates/specs.ts";
import { SECRET } from "./deploys.ts";
import type { Command, Feature, World } from "./feature.ts";
import { STACK, WEB } from "./stack.ts";

export function updates(world: World): Feature {
  const { fork, trace } = world;
  const random = fork();
  const checks = new UpdateChecks(world);
  let canaries = 0;
  let isRestored = false;
  /** Starts a canary, or ends the current one. */
  const canary: Command = ({ control, store }) => {
    const { id, meta, spec, updateStatus } = findService(store.view(), WEB);
    const service = { id, version: meta.version };
    if ((updateStatus?.canary ?? 0) > 0) {
      trace("end the canary");
      checks.canaries.delete(spec.task.container.image);
      return random.float() < 0.7
        ? control.steerUpdate({ ref: id, action: Steer.PROMOTE }, LOCAL)
        : control.updateService({ ...service, spec: undefined, rollbackTo: 0 }, LOCAL);
    }
    const image = `${pick(random, ["good", "good", "crash"])}:canary-${(canaries += 1)}`;
    const task = { ...spec.task, container: { ...spec.task.container, image } };
    trace(`start the canary ${image}`);
    checks.canaries.set(image, 1);
    return control.updateService({ ...service, spec: { ...spec, task }, canary: 1, knowsFiles: true }, LOCAL);
  };
  const rotate: Command = ({ control }) => {
    trace("rotate the secret");
    return control.setFile(
      { kind: FileKind.SECRET, ref: SECRET, data: Buffer.from(passwordFile(String(random.float()))) },
      LOCAL,
    );
  };
  const some = (test: (status: UpdateStatus) => boolean) => (view: ReadTx) =>
    view.services.all().some(({ updateStatus }) => updateStatus !== undefined && test(updateStatus));
  return {
    // They can fail a deploy, and the rollback of the first one would leave the other features nothing to work on.
    commands: [canary, canary, canary, canary, rotate].map(
      (command) => async (leader) => isDeployed(leader.store.view()) && command(leader),
    ),
    // The checks judge by the history of releases, part of which a restored cluster has lost.
    restored: () => void (isRestored = true),
    look: (view) => checks.look(view, isRestored ? [] : view.services.byName(WEB)),
    phases: {
      "update: updating": some((each) => each.state === State.UPDATING && each.canary === 0),
      "update: paused": some((each) => each.state === State.PAUSED && each.canary === 0),
      "update: rolling back": some((each) => each.state === State.ROLLBACK_STARTED),
      "canary: starting": some((each) => each.state === State.UPDATING && each.canary > 0),
      "canary: awaiting promotion": some((each) => each.state === State.PAUSED && each.canary > 0),
    },
  };
}

function isDeployed(view: ReadTx): boolean {
  return view.deployments.all().some((each) => each.stack === STACK && (each.number > 1 || hasEnded(each)));
}
