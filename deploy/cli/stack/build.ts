// `stack deploy --build`: builds a stack's images on this node and sends them to the nodes that run the stack.

import { defined } from "../../../proto/base/assert.ts";
import { SwarmError, errorText, preconditionError } from "../../../proto/base/errors.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { because } from "../../../proto/base/reason.ts";
import { newId } from "../../../proto/model/ids.ts";
import { type BuildJob, CACHE_NAMESPACE_ARG, PREVIEW } from "../../../proto/model/image/build-job.ts";
import type { ServiceBuild } from "../../docker/compose/stack/builds.ts";
import { progressMode } from "../build/progress/display.ts";
import { solve } from "../build/solve.ts";
import { DEPLOY_IMAGE, type Output } from "../build/values.ts";
import { type Context, inform } from "../context.ts";
import { pushToNodes } from "../image/to-nodes.ts";
import type { Pinned } from "../../client/operations/service/images.ts";
import { postponeExpiry } from "../../client/operations/stack/expiry.ts";

interface BuildOptions {
  readonly stack: string;
  readonly plan?: boolean;
  readonly quiet?: boolean;
}

/** Returns the images by name. Services run exactly these images, even if a registry has others with the same names. */
export function buildImages(
  context: Context,
  builds: readonly ServiceBuild[],
  options: BuildOptions,
): Promise<ReadonlyMap<string, Pinned>> {
  // An image may be based on an earlier one, so another manager starts with the first.
  return context.upload(() => buildOnOneManager(context, builds, options));
}

async function buildOnOneManager(
  context: Context,
  builds: readonly ServiceBuild[],
  { stack, plan = false, quiet = false }: BuildOptions,
): Promise<ReadonlyMap<string, Pinned>> {
  const { signal } = context;
  const built = new Map<string, Pinned>();
  const mode = progressMode(context, { quiet });
  const local = await context.local();
  const info = await local.info({}, { signal });
  if (!info.isManager)
    throw preconditionError('This node is not a swarm manager: deploy on one, or run "tsswarm swarm init"');
  const output: Output = plan ? { kind: "preview", planId: newId(systemRandom) } : DEPLOY_IMAGE;
  for (const { service, image: name, job } of builds) {
    if (!plan) await postponeExpiry(context, stack);
    if (!quiet) inform(context, `Building ${name} for service ${service}`);
    const { exported, imageId } = await solve(context, withOwnCacheMounts(job, stack), { mode, output }).catch(
      (error: unknown) => {
        signal.throwIfAborted();
        // A step that runs out of space only exits with an error, so the disk is presumed to be the cause.
        const reason = info.description?.diskNearlyFull === true ? because("no-space") : undefined;
        throw new SwarmError(
          "FailedPrecondition",
          `service ${service}: ${errorText(error)}\nThe stack was not changed.`,
          { cause: error, reason },
        );
      },
    );
    if (plan) {
      built.set(name, JSON.parse(defined(exported[PREVIEW], "the result of a preview")) as Pinned);
      continue;
    }
    const { digest = "", createdAtMs = 0 } = (await local.inspectImage({ ref: imageId }, { signal })).image ?? {};
    const { platforms } = await local.resolveImage({ reference: name, login: undefined }, { signal });
    built.set(name, {
      digest,
      platforms,
      local: { node: info.description?.hostname ?? "", createdAtMs },
    });
  }
  // A failed push does not fail the deploy, because that node fetches the image from the others when a task needs it.
  const lenient = { ...context, exit: () => undefined };
  for (const name of plan ? [] : built.keys()) await pushToNodes(lenient, name, { nodes: [], quiet, forStack: stack });
  return built;
}

/** The file can divide its stack's namespace, but cannot choose another stack's. */
function withOwnCacheMounts(job: BuildJob, stack: string): BuildJob {
  return { ...job, args: { ...job.args, [CACHE_NAMESPACE_ARG]: `${stack}/${job.args[CACHE_NAMESPACE_ARG] ?? ""}` } };
}
