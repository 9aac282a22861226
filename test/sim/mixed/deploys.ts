// Deploys good and broken releases of the stack, with a job, a secret and registry credentials, renames a service
// that has volumes, cancels deploys and rolls releases back.

import { releasesOf } from "../../../manager/lifecycle/stacks/releases/history.ts";
import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { hasReason, preconditionError } from "../../../proto/base/errors.ts";
import { RegistryLogin } from "../../../proto/gen/specs.ts";
import {
  type DeployStackResponse,
  Deployment_State as State,
  StackFile,
  StackService,
  StackSpec,
} from "../../../proto/gen/stacks.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { rollbackTargetOf } from "../../../proto/model/service/releases.ts";
import { hasEnded } from "../../../proto/model/service/stack.ts";
import { isPaused } from "../../../proto/model/service/update-plan.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import { exported } from "../../support/clusters/release-cluster.ts";
import { assertReleasesWhole, whyReleasesUnsettled } from "../../support/clusters/release-invariants.ts";
import { passwordFile } from "../../support/fixtures/password-file.ts";
import { specOf } from "../../support/clusters/volume-cluster.ts";
import { isGood, pick, withRelease } from "../updates/specs.ts";
import type { Command, Feature, Leader, World } from "./feature.ts";
import { PROJECT, STACK, STAGING, WEB, WIKI, stackServices } from "./stack.ts";

export const SECRET = "app_key";
const JOB = specOf("app_migrate", [], {
  mode: { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1 } },
});
const LOGINS = { logins: [RegistryLogin.create({ registry: "docker.io", username: "ci", password: "hush" })] };
const KINDS = ["good", "good", "good", "good", "bad", "crash", "unhealthy"];
const RENAMES: Readonly<Record<string, string>> = { app_files: "app_store", app_store: "app_files" };
const TIMEOUT_MS = 40_000;

export function deploys({ fork, isFaulty, trace }: World, configure: NonNullable<Feature["configure"]>): Feature {
  const random = fork();
  let [number, rollbacks] = [0, 0];
  const release = (spec: NormalizedServiceSpec, kind: string): NormalizedServiceSpec => {
    const uses = spec.name === WEB ? { secret: SECRET } : {};
    const { rollback, task, update } = withRelease(spec, { kind, number: (number += 1), uses }, random);
    const restart = { ...task.restart, delayMs: 3_000, maxDelayMs: 8_000 };
    const next = { ...spec, task: { ...task, restart, placement: spec.task.placement } };
    // Start-first does not apply to the services with data.
    const order = spec.name === WEB ? {} : { order: undefined };
    return spec === JOB ? next : { ...next, update: { ...update, ...order }, rollback: { ...rollback, ...order } };
  };
  /** The latest good release of each service. */
  let good = stackServices().map((spec) => release(spec, "good"));

  const send = async (
    { control }: Leader,
    specs: readonly NormalizedServiceSpec[],
    timeoutMs: number,
  ): Promise<void> => {
    const services = specs.map((spec) => {
      const preDeploy = spec.name === JOB.name;
      return { ...StackService.create({ preDeploy }), spec: preDeploy ? spec : configure(spec) };
    });
    const secrets = [StackFile.create({ name: SECRET, data: Buffer.from(passwordFile("key")) })];
    const options = {
      requestId: `r${(number += 1)}`,
      prune: !isFaulty() || random.float() < 0.8,
      logins: LOGINS,
      timeoutMs,
    };
    trace(`deploy ${specs.map(({ name, task }) => `${name}=${task.container.image}`).join(" ")}`);
    const stack = { ...StackSpec.create({ name: STACK }), secrets, services };
    const call = (more: object): Promise<DeployStackResponse> =>
      collectPages(control.deployStack(stackMessages(stack, { ...options, ...more }), LOCAL));
    // The good releases include those that were rolled back, and bringing one back needs a confirmation.
    await call({}).catch(async (error: unknown) => {
      if (!hasReason(error, "data-changes")) throw error;
      await call({ dataChanges: (await call({ dryRun: true })).dataChanges });
    });
  };
  const rollBack = async ({ control }: Leader): Promise<void> => {
    const [stack, options] = await exported(control, { stack: STACK, rollbackTo: 0 });
    trace(`roll back to release ${options.redeploy?.release}`);
    const messages = stackMessages(stack, { ...options, requestId: `r${(number += 1)}`, timeoutMs: TIMEOUT_MS });
    await collectPages(control.deployStack(messages, LOCAL));
    rollbacks += 1;
  };
  const deploy: Command = async (leader) => {
    if (leader.store.view().services.byName(WEB).length === 0) return;
    if (isDeploying(leader.store.view())) {
      if (random.float() < 0.1) await leader.control.cancelDeployment({ stack: STACK, requestId: "" }, LOCAL);
      return;
    }
    const target = rollbackTargetOf(releasesOf(leader.store.view(), STACK));
    if (target !== undefined && random.float() < 0.5) return rollBack(leader);
    if (random.float() < 0.15) good = good.map((spec) => ({ ...spec, name: RENAMES[spec.name] ?? spec.name }));
    const specs = good.map((spec) => (random.float() < 0.4 ? release(spec, pick(random, KINDS)) : spec));
    good = good.map((old) => specs.find(({ name, task }) => name === old.name && isGood(task)) ?? old);
    await send(leader, random.float() < 0.4 ? [...specs, release(JOB, "job")] : specs, TIMEOUT_MS);
  };
  const isIn = (state: State) => (view: ReadTx) => view.deployments.all().some((each) => each.state === state);
  return {
    commands: [deploy],
    look: assertReleasesWhole,
    situations: () => ({ "rollbacks to a release": rollbacks }),
    react: async (leader) => {
      const view = leader.store.view();
      if (view.services.byName(WEB).length === 0 && !isDeploying(view)) await send(leader, good, 3 * TIMEOUT_MS);
    },
    repair: async (leader) => {
      const view = leader.store.view();
      const active = view.deployments.all().find((each) => !hasEnded(each));
      if (active !== undefined) {
        const steps = view.deploymentSteps
          .byDeployment(active.id)
          .map(({ message, name, state }) => [name, state, message]);
        throw preconditionError(`a deploy does not end: ${JSON.stringify({ ...active, steps })}`);
      }
      const specs = good.map((spec) => (needsRelease(view, spec) ? release(spec, "good") : spec));
      await send(leader, specs, 5 * TIMEOUT_MS);
    },
    // Waiting for the routers to confirm writes nothing.
    isRetrying: isDeploying,
    restProblem: (view) => {
      const [last] = view.deployments
        .all()
        .filter(({ stack }) => stack === STACK)
        .sort((a, b) => b.number - a.number);
      return last?.state === State.COMPLETE
        ? whyReleasesUnsettled(view, STACK)
        : `the last deploy is not complete: ${JSON.stringify(last)}`;
    },
    phases: {
      "deploy: deploying": isIn(State.DEPLOYING),
      "deploy: removing": isIn(State.REMOVING),
      "deploy: rolling back": isIn(State.ROLLING_BACK),
    },
  };
}

function isDeploying(view: ReadTx): boolean {
  return view.deployments.all().some((each) => ![PROJECT, STAGING, WIKI].includes(each.stack) && !hasEnded(each));
}

/** Whether the service's last update waits for a user or has given up on a slot. */
function needsRelease(view: ReadTx, { name }: NormalizedServiceSpec): boolean {
  const status = view.services.byName(name)[0]?.updateStatus;
  return status !== undefined && (status.failedSlots.length + status.forgivenSlots.length > 0 || isPaused(status));
}
