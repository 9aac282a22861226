// Uses one build as the context of another (`target:NAME` in bake, `service:NAME` in Compose). The client forwards the
// first build's image configuration to the second, so that field carries the first build's ID.

import { hash } from "node:crypto";
import { abortable } from "../../../../../proto/base/abort.ts";
import { invalid } from "../../../../../proto/base/errors.ts";
import { Operation, type Plan, type PlanRequest } from "../../../../../proto/gen/buildkit.ts";
import { Fields } from "../../../../docker/json/fields.ts";
import { parseJson } from "../../server/body.ts";
import type { Job, Jobs } from "./jobs.ts";
import { prefixed } from "./options.ts";

const CONFIG = "containerimage.config";

/** The client requires a graph but only forwards it. */
export function planOf({ ref }: Job): Plan {
  const source = Operation.encode({ inputs: [], source: { name: `build://${ref}` } }).finish();
  const name = `sha256:${hash("sha256", source)}`;
  const last = Operation.encode({ inputs: [{ name }], source: undefined }).finish();
  return {
    ref: { id: ref, graph: { operations: [source, last], metadata: { [name]: {} } } },
    metadata: { [CONFIG]: Buffer.from(JSON.stringify({ ref })) },
  };
}

/** Yields each linked job with its context name. */
export function* linkedJobs({ options }: PlanRequest, jobs: Jobs): Generator<[string, Job]> {
  for (const [name, text] of prefixed(options, "context:")) {
    if (!text.startsWith("input:")) continue;
    const metadata = fieldsOf(options[text.replace("input:", "input-metadata:")] ?? "");
    const job = jobs.find(fieldsOf(Buffer.from(metadata.string(CONFIG), "base64").toString()).string("ref"));
    if (job === undefined) throw invalid(`context "${name}" does not refer to a build of this command`);
    yield [name, job];
  }
}

/** Waits for the builds that the plan uses as contexts, and replaces them with their images. */
export async function withLinkedImages(plan: PlanRequest, jobs: Jobs, signal: AbortSignal): Promise<PlanRequest> {
  // A check reads no context, and the client does not start the other build until the check returns.
  if (plan.options["requestid"] !== undefined) return plan;
  const options = { ...plan.options };
  for (const [name, job] of linkedJobs(plan, jobs)) {
    const outcome = await abortable(job.ended.promise, signal);
    if ("error" in outcome) throw outcome.error;
    if (outcome.imageId === "")
      throw invalid(`the build for context "${name}" produces no image: add it to the targets`);
    options[`context:${name}`] = `docker-image://${outcome.imageId}`;
  }
  return { ...plan, options };
}

function fieldsOf(text: string): Fields {
  return Fields.of(parseJson(text, "input-metadata"), "input-metadata");
}
