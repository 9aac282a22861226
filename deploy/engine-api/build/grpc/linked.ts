// One build as the context of another: `target:NAME` of bake, `service:NAME` of Compose. The client hands what it takes for the first one's
// image configuration on to the second, so that is where the first one's id travels.

import { abortable } from "../../../../proto/base/abort.ts";
import { Plan, type PlanRequest } from "../../../../proto/gen/buildkit.ts";
import { Fields } from "../../../docker/fields.ts";
import { parseJson } from "../../http/body.ts";
import { refusal } from "../asked.ts";
import type { Job, Jobs } from "./jobs.ts";
import { prefixed } from "./options.ts";

const CONFIG = "containerimage.config";

export function planOf({ ref }: Job): Plan {
  return Plan.create({ ref: { id: ref, graph: {} }, metadata: { [CONFIG]: Buffer.from(JSON.stringify({ ref })) } });
}

/** Waits for the builds that it names as contexts, and names their images instead. */
export async function withLinkedImages(plan: PlanRequest, jobs: Jobs, signal: AbortSignal): Promise<PlanRequest> {
  const options = { ...plan.options };
  for (const [name, text] of prefixed(options, "context:")) {
    if (!text.startsWith("input:")) continue;
    const metadata = fieldsOf(options[text.replace("input:", "input-metadata:")] ?? "");
    const job = jobs.find(fieldsOf(Buffer.from(metadata.string(CONFIG), "base64").toString()).string("ref"));
    const outcome = job === undefined ? { imageId: "" } : await abortable(job.ended.promise, signal);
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
