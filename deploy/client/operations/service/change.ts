// Updates a service based on its current spec, and retries if another client updates it first.

import { type UpdateServiceResponse, UpdateServiceRequest } from "../../../../proto/gen/control.ts";
import { type NormalizedService, normalizeService } from "../../../../proto/model/objects.ts";
import type { Context } from "../../../cli/context.ts";
import { retryOnConflict } from "../../retry-conflict.ts";

type Change = (
  service: NormalizedService,
) => Promise<
  Partial<
    Pick<
      UpdateServiceRequest,
      "spec" | "rollbackTo" | "canary" | "trafficCanary" | "imageResolved" | "imageVolumes" | "logins"
    >
  >
>;

/** Throws OutOfSequence if every attempt loses to a concurrent update. */
export async function changeService(context: Context, ref: string, change: Change): Promise<UpdateServiceResponse> {
  const { signal } = context;
  const control = await context.control();
  return retryOnConflict(async () => {
    const service = normalizeService(await control.getService({ ref }, { signal }));
    const { id, meta } = service;
    const request = UpdateServiceRequest.create({ id, version: meta.version, knowsFiles: true, knowsUserns: true });
    return control.updateService({ ...request, ...(await change(service)) }, { signal });
  });
}
