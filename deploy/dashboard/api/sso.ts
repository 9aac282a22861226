// The requests by which a page signs in through the identity provider. The manager's daemon answers them.

export const SSO_PATH = "/sso";
export const SSO_CALLBACK_PATH = "/sso/callback";

export interface SsoRequest {
  readonly step: keyof SsoAnswers;
  /** From the link of `tsswarm context login`. Empty for a sign-in to the dashboard. */
  readonly cliLogin: string;
  /** For "finish": the result of "start", and the query with which the provider sent the browser back. */
  readonly secret?: string;
  readonly query?: string;
}

export interface SsoAnswers {
  /** `provider` is empty while single sign-on is off. `cancelUrl` tells the CLI that its login was denied. */
  readonly describe: { readonly provider: string; readonly lifetimeMs: number; readonly cancelUrl: string };
  /** The page keeps `secret` and goes to `url`. Behind a route, it first requests `managerPath` to stay on this manager. */
  readonly start: { readonly url: string; readonly secret: string; readonly managerPath: string };
  /** A one-time link, or the CLI's address. */
  readonly finish: { readonly url: string };
}
