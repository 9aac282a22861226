// Updates, suspends, resumes and removes users.

import { normalizeUser } from "../../../../proto/model/users/user.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";
import { patternWarnings } from "../../queries/stack-patterns.ts";
import { retryOnConflict } from "../../retry-conflict.ts";
import { type Consent, planUser } from "./safeguards.ts";
import type { UserChange } from "./spec.ts";

interface UserUpdate extends Consent {
  readonly ref: string;
  readonly change: UserChange;
  /** Absent means unchanged. */
  readonly suspended?: boolean | undefined;
}

export async function updateUser(
  client: OperationClient,
  { ref, change, confirm, suspended }: UserUpdate,
  onProgress: OnProgress,
): Promise<void> {
  const { signal } = client;
  const control = await client.control();
  await retryOnConflict(async () => {
    const { id, meta, spec } = normalizeUser(await control.getUser({ ref }, { signal }));
    const plan = await planUser(client, spec, change);
    if (plan.question !== undefined) await confirm(plan.question);
    const request = {
      ref: id,
      version: meta.version,
      spec: plan.spec,
      suspended,
      replacesQuotas: true,
      replacesSso: true,
      hasSafeguards: true,
      ...(change.allStacks === true && { allStacks: true }),
    };
    const warnings = await patternWarnings(client, spec.name, change.stackAdd);
    await control.updateUser(request, { signal });
    reportLabeled(onProgress, [...plan.warnings, ...warnings]);
  });
}

export async function removeUser(client: OperationClient, { ref }: { readonly ref: string }): Promise<void> {
  await (await client.control()).removeUser({ ref }, { signal: client.signal });
}
