// The daemon's calls for single sign-on, with their entries in the audit log.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { CertifySignInRequest, SignInCertificate, SignInRequest, SignInResponse } from "../../../proto/gen/sso.ts";
import type { Caller } from "../../../proto/rpc/caller.ts";
import type { GateDeps } from "./deps.ts";

const DAEMON: Caller = { kind: "local" };
const ADDR = "dashboard";

export class SignIns {
  readonly #deps: Pick<GateDeps, "audit" | "control">;

  constructor(deps: Pick<GateDeps, "audit" | "control">) {
    this.#deps = deps;
  }

  /** Starts or renews a sign-in. The identity must come from a token that this process validated. */
  async start(request: SignInRequest, signal: AbortSignal): Promise<SignInResponse> {
    const { audit, control } = this.#deps;
    try {
      const response = await control.signIn(request, { caller: DAEMON, signal });
      if (request.renewId === "") await this.#record(response, "dashboard");
      return response;
    } catch (error) {
      // Strangers share one rate limit, because a public provider has any number of them. The message names each.
      if (isSwarmError(error, "PermissionDenied"))
        await audit.denial({ kind: "anonymous", addr: ADDR }, "sign-in", error.message);
      throw error;
    }
  }

  async certify(request: CertifySignInRequest, signal: AbortSignal): Promise<SignInCertificate> {
    const certificate = await this.#deps.control.certifySignIn(request, { caller: DAEMON, signal });
    await this.#record({ id: request.id, name: certificate.name }, "context");
    return certificate;
  }

  async end(id: string, signal: AbortSignal): Promise<void> {
    await this.#deps.control.signOut({ ref: id }, { caller: DAEMON, signal });
  }

  #record({ id, name }: Pick<SignInResponse, "id" | "name">, target: string): Promise<void> {
    return this.#deps.audit.signIn({ kind: "user", name, keyHash: id, addr: ADDR }, target);
  }
}
