// Sends the browser to the identity provider, and finishes the sign-in when it comes back.

import { SSO_CALLBACK_PATH, SSO_PATH, type SsoAnswers, type SsoRequest } from "../../api/sso.ts";
import { readStored, writeStored } from "../storage.ts";

const FLOW_KEY = "tsswarm.sso";
const CLI_FRAGMENT = "#cli-login=";
const TIMEOUT_MS = 30_000;

/** `page` is the path and query to return to. */
type StoredFlow = Readonly<Record<"secret" | "cliLogin" | "page", string>>;

const callback = location.pathname === SSO_CALLBACK_PATH ? takeCallback() : undefined;

export const isCallback: boolean = callback !== undefined;
/** Empty unless `tsswarm context login` opened the page. */
export const cliLogin: string = location.hash.startsWith(CLI_FRAGMENT) ? location.hash.slice(CLI_FRAGMENT.length) : "";

addEventListener("hashchange", () => location.hash.startsWith(CLI_FRAGMENT) && location.reload());

/** Replaces the provider's response in the address bar with the page where the sign-in started. */
function takeCallback(): Pick<SsoRequest, "secret" | "query"> {
  const flow = JSON.parse(readStored(FLOW_KEY) ?? "{}") as Partial<StoredFlow>;
  const query = location.search;
  writeStored(FLOW_KEY, undefined);
  const fragment = flow.cliLogin === undefined || flow.cliLogin === "" ? "" : CLI_FRAGMENT + flow.cliLogin;
  history.replaceState(null, "", location.origin + (flow.page ?? "/") + fragment);
  return { secret: flow.secret ?? "", query };
}

export async function requestSso<Step extends keyof SsoAnswers>(step: Step): Promise<SsoAnswers[Step]> {
  const request: SsoRequest = { step, cliLogin, ...(step === "finish" && callback) };
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  // Under the page's own referrer policy, browsers may leave the origin out of the Origin header.
  const options = { method: "POST", body: JSON.stringify(request), referrerPolicy: "strict-origin", signal } as const;
  const response = await fetch(SSO_PATH, options).catch(() => undefined);
  if (response?.ok === true) return (await response.json()) as SsoAnswers[Step];
  throw new Error(response?.status === 400 ? await response.text() : "the dashboard cannot be reached: try again");
}

export async function startSso(): Promise<void> {
  const { managerPath, secret, url } = await requestSso("start");
  if (managerPath !== "") await fetch(managerPath, { redirect: "manual", signal: AbortSignal.timeout(TIMEOUT_MS) });
  const flow: StoredFlow = { secret, cliLogin, page: location.pathname + location.search };
  writeStored(FLOW_KEY, JSON.stringify(flow));
  location.assign(url);
}

export async function finishSso(): Promise<void> {
  const { url } = await requestSso("finish");
  // The page starts over when its fragment becomes that of a link.
  location.replace(cliLogin === "" ? new URL(url).hash : url);
}
