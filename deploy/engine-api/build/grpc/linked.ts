// One build as the context of another: `target:NAME` of bake, `service:NAME` of Compose. The client hands what it takes for the first one's
// image configuration on to the second, so that is where the first one's id travels.

import { hash } from "node:crypto";
import { abortable } from "../../../../proto/base/abort.ts";
import { Operation, type Plan, type PlanRequest } from "../../../../proto/gen/buildkit.ts";
import { Fields } from "../../../docker/fields.ts";
import { parseJson } from "../../http/body.ts";
import { refusal } from "../asked.ts";
import type { Job, Jobs } from "./jobs.ts";
import { prefixed } from "./options.ts";

const CONFIG = "containerimage.config";

/** The client demands a graph, and does nothing with it but hand it on. */
export function planOf({ ref }: Job): Plan {
  const source = Operation.encode({ inputs: [], source: { name: `build://${ref}` } }).finish();
  const name = `sha256:${hash("sha256", source)}`;
  const last = Operation.encode({ inputs: [{ name }], source: undefined }).finish();
  return {
    ref: { id: ref, graph: { operations: [source, last], metadata: { [name]: {} } } },
    metadata: { [CONFIG]: Buffer.from(JSON.stringify({ ref })) },
  };
}

/** By the names of the contexts that they are. */
export function* linkedJobs({ options }: PlanRequest, jobs: Jobs): Generator<[string, Job]> {
  for (const [name, text] of prefixed(options, "context:")) {
    if (!text.startsWith("input:")) continue;
    const metadata = fieldsOf(options[text.replace("input:", "input-metadata:")] ?? "");
    const job = jobs.find(fieldsOf(Buffer.from(metadata.string(CONFIG), "base64").toString()).string("ref"));
    if (job === undefined) throw refusal(`the context "${name}" is no build of this command`);
    yield [name, job];
  }
}

/** Waits for the builds that it names as contexts, and names their images instead. */
export async function withLinkedImages(plan: PlanRequest, jobs: Jobs, signal: AbortSignal): Promise<PlanRequest> {
  // A check reads no context, and the client would not let the other build begin before it is answered.
  if (plan.options["requestid"] !== undefined) return plan;
  const options = { ...plan.options };
  for (const [name, job] of linkedJobs(plan, jobs)) {
    const outcome = await abortable(job.ended.promise, signal);
    if ("error" in outcome) throw outcome.error;
    if (outcome.imageId === "")
      throw refusal(`the build that is the context "${name}" makes no image: name it among the targets too`);
    options[`context:${name}`] = `docker-image://${outcome.imageId}`;
  }
  return { ...plan, options };
}

function fieldsOf(text: string): Fields {
  return Fields.of(parseJson(text, "input-metadata"), "input-metadata");
}
