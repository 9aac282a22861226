// `tsswarm service create`.

import { invalid } from "../../../proto/base/errors.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { ContainerSpec, ServiceSpec, TaskSpec } from "../../../proto/gen/specs.ts";
import { type NormalizedServiceSpec, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { randomName } from "../../../proto/model/random-name.ts";
import { createService, planCreateService } from "../../client/operations/service/create.ts";
import { type Context, warn } from "../context.ts";
import type { FlagValues } from "./flags/types.ts";
import { withSupportedLogs } from "./flags/container.ts";
import { parseServiceMode } from "./flags/mode.ts";
import { applyFlags } from "./flags/flags.ts";
import { applyListFlags } from "./flags/list-flags.ts";
import { changeOptions } from "./options.ts";
import { printPlan } from "./plan.ts";
import { showProgress } from "./progress.ts";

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

export async function runCreate(
  context: Context,
  request: { readonly image: string; readonly args: readonly string[]; readonly given: FlagValues },
): Promise<void> {
  const { given } = request;
  if (given["name"] === "") throw invalid("--name must not be empty; omit it to generate a name");
  const { spec, warnings } = withSupportedLogs(createSpec({ ...request, shell: context.env }), given);
  for (const warning of warnings) warn(context, warning);
  const create = { ...changeOptions(context, given), spec };
  await showProgress(context, { quiet: given["quiet"] === true }, async (onProgress) => {
    if (given["plan"] === true) printPlan(context, await planCreateService(context, create, onProgress));
    else await createService(context, create, onProgress);
  });
}
