// `tsswarm dashboard --link` and `--ca`: signing in to the dashboard that a manager serves.

import { childSignal } from "../../../proto/base/abort.ts";
import { errorText, invalid, isSwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import type { CreateDashboardLinkResponse } from "../../../proto/gen/local.ts";
import { isFromDaemon } from "../../client/errors.ts";
import { type Context, inform, print } from "../context.ts";
import type { StoredContext } from "../../client/contexts/parse.ts";
import { resolveSelection } from "../../client/contexts/resolve.ts";
import { DATA_VARIABLE, type Target, select } from "../../client/contexts/selection.ts";
import { contextText } from "../../client/contexts/store.ts";
import { connectUntil } from "./source.ts";

export async function printLink(context: Context, target: Target): Promise<void> {
  const { url, usesUserCa } = await requestLink(context, target);
  inform(context, "Open this link within 5 minutes to sign in. It works once.");
  if (usesUserCa)
    inform(context, `The certificate is from the cluster's user CA, which "tsswarm dashboard --ca" prints.`);
  print(context, sanitizeLine(url));
}

export function printCa(context: Context, target: Target): void {
  const { tls } = contextOf(target);
  if (tls === undefined) throw invalid("this context has no CA certificate: select a user's context with --context");
  print(context, tls.ca);
}

/** Attempts each of a context's managers, because not all of them need to serve the dashboard. */
async function requestLink(context: Context, target: Target): Promise<CreateDashboardLinkResponse> {
  try {
    return await (await context.local()).createDashboardLink({}, { signal: context.signal });
  } catch (error) {
    const stored = contextOf(target);
    const isOfOneManager = isSwarmError(error, "FailedPrecondition", "Unavailable") && isFromDaemon(error);
    if (!isOfOneManager || stored.tls === undefined || stored.endpoints.length === 1) throw error;
    return requestFromEach(stored, context.signal);
  }
}

async function requestFromEach(stored: StoredContext, parent: AbortSignal): Promise<CreateDashboardLinkResponse> {
  const problems: string[] = [];
  for (const endpoint of stored.endpoints) {
    using attempt = childSignal(parent);
    const { signal } = attempt;
    const env = { [DATA_VARIABLE]: contextText({ ...stored, endpoints: [endpoint] }) };
    try {
      return await (await connectUntil({ env }, signal).local()).createDashboardLink({}, { signal });
    } catch (error) {
      parent.throwIfAborted();
      problems.push(errorText(error));
    } finally {
      attempt.abort();
    }
  }
  throw preconditionError(["no manager serves the dashboard:", ...problems].join("\n  "));
}

function contextOf(target: Target): StoredContext {
  return resolveSelection(select(target), target);
}
