// The only user of the acme-client package, which a leader loads when it first needs a CA. The package signs requests
// and handles nonces. Its HTTP layer is replaced, because it has no timeout or size limit and sleeps out rate limits.

import { Client } from "acme-client";
import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { withCause } from "../../../proto/model/users/hidden.ts";
import { renewalId, signingRequest } from "../../mechanisms/ca/route-authority.ts";
import {
  type AcmeAccount,
  type AcmeChallenge,
  AcmeError,
  type AcmeHttp,
  type AcmeOrder,
  type AcmeProblem,
  type AcmeResponse,
  type AcmeSession,
  type ChallengeType,
} from "./acme.ts";
import type { RenewalWindow } from "../../mechanisms/routing/certificates/schedule.ts";

export interface AcmeClientDeps {
  readonly http: AcmeHttp;
  readonly clock: Clock;
}

type Json = Readonly<Record<string, unknown>>;

/** The parts of the package's Client that are used, without its assumption that responses are well formed. */
interface Library {
  readonly http: {
    request(url: string, method: string, options?: { readonly data?: unknown }): Promise<{ readonly data: unknown }>;
    getDirectory(): Promise<Json>;
  };
  createAccount(data: Json): Promise<unknown>;
  getAccountUrl(): string;
  createOrder(data: Json): Promise<Json>;
  getOrder(order: Json): Promise<Json>;
  getAuthorizations(order: Json): Promise<readonly Json[]>;
  getChallengeKeyAuthorization(challenge: Json): Promise<string>;
  completeChallenge(challenge: Json): Promise<unknown>;
  finalizeOrder(order: Json, csr: string): Promise<Json>;
  getCertificate(order: Json): Promise<unknown>;
}

const REQUEST_MS = 30_000;
const URL_LENGTH_MAX = 2_048;
const TOKEN = /^[\w-]{1,256}$/;

export class AcmeClient implements AcmeSession {
  readonly #library: Library;
  /**
   * The latest response. The package's errors omit the status, the type and the headers, so they are read from here.
   */
  #last: AcmeResponse | undefined;

  constructor({ clock, http }: AcmeClientDeps, account: AcmeAccount, signal: AbortSignal) {
    const { accountUrl, binding, caPem, directoryUrl, keyPem } = account;
    this.#library = new Client({
      directoryUrl,
      accountKey: keyPem,
      ...(accountUrl === "" ? {} : { accountUrl }),
      ...(binding === undefined ? {} : { externalAccountBinding: { kid: binding.keyId, hmacKey: binding.key } }),
    }) as unknown as Library;
    this.#library.http.request = async (url, method, { data } = {}) => {
      this.#last = undefined;
      const body = data === undefined ? {} : { body: JSON.stringify(data) };
      const request = { url: checkedUrl(url), method: method.toUpperCase(), caPem, ...body };
      const deadline = { clock, ms: REQUEST_MS, what: "the request", parent: signal };
      try {
        this.#last = await withDeadline(deadline, (stop) => http(request, stop));
      } catch (error) {
        throw new AcmeError(withCause(`cannot reach the CA at ${new URL(url).origin}`, errorText(error)));
      }
      return { ...this.#last, data: parsed(this.#last.body) };
    };
  }

  register(email: string): Promise<string> {
    return this.#step("register the account", async () => {
      const contact = email === "" ? [] : [`mailto:${email}`];
      await this.#library.createAccount({ termsOfServiceAgreed: true, contact });
      return checkedUrl(this.#library.getAccountUrl());
    });
  }

  createOrder({ host, replacesPem }: Parameters<AcmeSession["createOrder"]>[0]): Promise<AcmeOrder> {
    return this.#step("create the order", async () => {
      const hasAri = replacesPem !== undefined && (await this.#renewalInfoUrl()) !== "";
      const replaces = hasAri ? renewalId(replacesPem) : undefined;
      return this.#order(await this.#library.createOrder({ identifiers: [{ type: "dns", value: host }], replaces }));
    });
  }

  getOrder(url: string): Promise<AcmeOrder> {
    return this.#step("read the order", async () => this.#order(await this.#library.getOrder({ url })));
  }

  getChallenge(order: AcmeOrder, type: ChallengeType): Promise<AcmeChallenge> {
    return this.#step("read the challenge", async () => {
      const authorizations = order.authorizations.slice(0, 1);
      const [{ challenges } = {}] = await this.#library.getAuthorizations({ authorizations });
      const found = listOf(challenges)
        .map(objectOf)
        .find((challenge) => challenge["type"] === type);
      if (found === undefined) throw new AcmeError(`the CA offers no ${type.toUpperCase()} challenge for this name`);
      const token = textOf(found["token"]);
      if (!TOKEN.test(token)) throw new AcmeError("the CA sent an invalid challenge token");
      const response = await this.#library.getChallengeKeyAuthorization(found);
      const problem = problemOf(found["error"]);
      return { url: textOf(found["url"]), status: textOf(found["status"]), token, response, problem };
    });
  }

  async validate({ url }: AcmeChallenge): Promise<void> {
    await this.#step("start the validation", () => this.#library.completeChallenge({ url }));
  }

  finalize(order: AcmeOrder, subject: Parameters<AcmeSession["finalize"]>[1]): Promise<AcmeOrder> {
    return this.#step("finalize the order", async () =>
      this.#order(await this.#library.finalizeOrder({ ...order }, await signingRequest(subject))),
    );
  }

  download(order: AcmeOrder): Promise<string> {
    return this.#step("download the certificate", async () => textOf(await this.#library.getCertificate({ ...order })));
  }

  renewalWindow(chainPem: string): Promise<RenewalWindow | undefined> {
    return this.#step("read the renewal information", async () => {
      const [base, id] = [await this.#renewalInfoUrl(), renewalId(chainPem)];
      if (base === "" || id === undefined) return undefined;
      const { data } = await this.#library.http.request(`${base.replace(/\/$/, "")}/${id}`, "get");
      const { end, start } = objectOf(objectOf(data)["suggestedWindow"]);
      const [startAtMs, endAtMs] = [Date.parse(textOf(start)), Date.parse(textOf(end))];
      if (!(startAtMs < endAtMs)) throw new Error("it has no valid window");
      return { startAtMs, endAtMs, retryAfterMs: this.#last?.retryAfterMs ?? 0 };
    });
  }

  async #renewalInfoUrl(): Promise<string> {
    return textOf((await this.#library.http.getDirectory())["renewalInfo"]);
  }

  #order(order: Json): AcmeOrder {
    return {
      url: checkedUrl(textOf(order["url"])),
      status: textOf(order["status"]),
      authorizations: listOf(order["authorizations"]).map(textOf),
      finalize: textOf(order["finalize"]),
      certificate: textOf(order["certificate"]),
      problem: problemOf(order["error"]),
      retryAfterMs: this.#last?.retryAfterMs ?? 0,
    };
  }

  async #step<T>(what: string, action: () => Promise<T>): Promise<T> {
    try {
      return await action();
    } catch (error) {
      if (error instanceof AcmeError) throw error;
      const { body = "", retryAfterMs, status = 0 } = this.#last ?? {};
      if (status < 300)
        throw new AcmeError(withCause(`failed to ${what}: unexpected response from the CA`, errorText(error)));
      // The package's own message may contain the directory's path, which can be a secret.
      const { detail = "", type = "" } = problemOf(parsed(body)) ?? {};
      const reason = detail === "" ? `the CA responded with status ${status}` : detail;
      throw new AcmeError(withCause(`failed to ${what}`, reason), { type, status, retryAfterMs });
    }
  }
}

function checkedUrl(url: string): string {
  if (url.length <= URL_LENGTH_MAX && URL.parse(url)?.protocol === "https:") return url;
  throw new AcmeError("the CA sent a link that is not an https:// URL");
}

function parsed(body: string): unknown {
  try {
    return JSON.parse(body);
  } catch {
    // A chain is plain text.
    return body;
  }
}

function problemOf(value: unknown): AcmeProblem | undefined {
  const { detail, type } = objectOf(value);
  return typeof type === "string" ? { type: type.replace(/^.*:/s, ""), detail: textOf(detail) } : undefined;
}

function objectOf(value: unknown): Json {
  return typeof value === "object" && value !== null ? (value as Json) : {};
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

function textOf(value: unknown): string {
  return typeof value === "string" ? value : "";
}
