// Deploys exactly the images that another stack runs, with the stack's own files, or else with its running release.

import { invalid } from "../../../../proto/base/errors.ts";
import { normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { retry } from "../../follow.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { exportRelease } from "../release/export.ts";
import type { ImageKept } from "../service/images.ts";
import { type StackDeployRequest, deployStack, planStack } from "../stack/deploy.ts";
import type { StackEvent, StackResult } from "../stack/wait.ts";
import { withImagesFrom } from "./apply.ts";

/** With the result of `findProject` it deploys those files, and otherwise changes only the images. */
export interface StackPromoteRequest extends StackDeployRequest {
  /** The stack whose images are deployed. */
  readonly from: string;
}

/** Changes nothing. */
export async function planPromoteStack(
  client: OperationClient,
  request: StackPromoteRequest,
  onProgress: Parameters<typeof planStack>[2],
): ReturnType<typeof planStack> {
  return planStack(client, await deployOf(client, request, onProgress), onProgress);
}

/** It builds nothing. Jobs run as in any deploy. Throws with the reason "deployment-failed". */
export async function promoteStack(
  client: OperationClient,
  request: StackPromoteRequest,
  onProgress: OnProgress<StackEvent | ImageKept>,
): Promise<StackResult> {
  return deployStack(client, await deployOf(client, request, onProgress), onProgress);
}

async function deployOf(
  client: OperationClient,
  request: StackPromoteRequest,
  onProgress: OnProgress,
): Promise<StackDeployRequest> {
  const { from: stack, name } = request;
  if (stack === "") throw invalid("the name of the stack to promote from is empty");
  if (stack === name) throw invalid(`stack ${name} cannot be promoted to itself: name the other stack with -p`);
  if (request.rebuild === true || request.pull === "always")
    throw invalid("--from deploys the other stack's images: leave out --build and --pull always");
  const control = await client.control();
  const read = () => control.getStackImages({ stack }, { signal: client.signal });
  const source = { ...(await retry(client, read, { isFirstCall: true })), stack };
  const action = `promote ${stack} release ${source.release}`;
  const deploy = { ...request, action, message: request.message ?? source.message, imagesFrom: source };
  // Mounted images are not promoted, and stay as they are.
  if (request.up === true) return { ...deploy, resolveImage: request.resolveImage === "never" ? "never" : "changed" };
  if ((request.files ?? request.texts ?? request.text) !== undefined)
    throw invalid("a promotion takes the files of findProject, or none");
  const { redeploy, ...running } = await exportRelease(client, { name }, onProgress);
  const deployed = running.spec.services.map(({ spec }) => normalizeServiceSpec(spec));
  const { doubts, spec } = withImagesFrom({ spec: running.spec, builds: [], deployed }, source, onProgress);
  return {
    ...deploy,
    prepared: { ...running, spec, doubts, redeploy: redeploy && { ...redeploy, isPromotion: true } },
  };
}
