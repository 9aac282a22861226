// `tsswarm service create`.

import { SwarmError } from "../../../proto/base/errors.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { ContainerSpec, ServiceSpec, TaskSpec } from "../../../proto/gen/specs.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { randomName } from "../../../proto/model/random-name.ts";
import { withPinnedImage } from "../../../proto/model/image/service-image.ts";
import { type Context, print, warn } from "../context.ts";
import { credentialsToSend } from "../registry/cluster-credentials.ts";
import { untilServiceServed } from "../route/wait.ts";
import type { FlagValues } from "./flags/types.ts";
import { withSupportedLogs } from "./flags/container.ts";
import { parseServiceMode } from "./flags/mode.ts";
import { applyFlags } from "./flags/flags.ts";
import { applyListFlags } from "./flags/list-flags.ts";
import { imageVolumesOf, pinnedImage } from "../../client/operations/service/images.ts";
import { pinnedMounts } from "../../client/operations/service/prepare.ts";
import { showPlan } from "./plan.ts";
import { converge } from "./progress.ts";

/** Builds the spec from the command line. Pure, except that it reads --env-file. Throws InvalidArgument. */
export function createSpec(request: {
  readonly image: string;
  readonly args: readonly string[];
  readonly given: FlagValues;
  readonly shell: Context["env"];
}): NormalizedServiceSpec {
  const { image, args, given, shell } = request;
  const { mode, name } = given;
  const bare = normalizeServiceSpec(
    ServiceSpec.create({
      name: typeof name === "string" ? name : randomName(systemRandom),
      mode: parseServiceMode(typeof mode === "string" ? mode : "replicated"),
      task: TaskSpec.create({ container: ContainerSpec.create({ image, args }) }),
    }),
  );
  return applyListFlags(applyFlags(bare, given), given, shell);
}

export async function createService(
  context: Context,
  request: { readonly image: string; readonly args: readonly string[]; readonly given: FlagValues },
): Promise<void> {
  const { given } = request;
  if (given["name"] === "")
    throw new SwarmError("InvalidArgument", "--name must not be empty; omit it to generate a name");
  const { spec: bare, warnings: ignored } = withSupportedLogs(createSpec({ ...request, shell: context.env }), given);
  for (const warning of ignored) warn(context, warning);
  const pinned = await pinnedImage(context, { image: request.image, given });
  const mode = given["resolveImage"] === false ? "never" : "always";
  const spec = await pinnedMounts(context, withPinnedImage(bare, pinned), { mode });
  const imageVolumes = await imageVolumesOf(context, spec, pinned);
  if (given["plan"] === true) return showPlan(context, { id: "", spec, imageVolumes });
  const logins = given["withRegistryAuth"] === true ? await credentialsToSend(context, [spec]) : undefined;
  const control = await context.control();
  const { service, warnings } = await control.createService({ spec, imageVolumes, logins }, { signal: context.signal });
  for (const warning of warnings) warn(context, warning);
  print(context, service?.id ?? "");
  if (given["detach"] === true) return;
  await converge(context, { serviceId: service?.id ?? "", quiet: given["quiet"] === true });
  await untilServiceServed(context, service, given["quiet"] === true);
}
