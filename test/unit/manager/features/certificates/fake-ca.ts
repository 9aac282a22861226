// An ACME CA in memory that follows RFC 8555's states, and a cluster that uses it on a manual clock.

import assert from "node:assert/strict";
import { createPublicKey } from "node:crypto";
import type { TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  type AcmeAccount,
  AcmeError,
  type AcmeOrder,
  type AcmeProblem,
  type AcmeSession,
  type OpenAcme,
} from "../../../../../manager/features/certificates/acme.ts";
import type { Store } from "../../../../../manager/persistence/store/store.ts";
import { withUpdate } from "../../../../../manager/persistence/store/with-update.ts";
import { CertificateCluster, HOST, type LeaderSetup } from "../../../../support/clusters/certificate-cluster.ts";
import { addCluster } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { testRoot, sign } from "./pem.ts";
import type { RenewalWindow } from "../../../../../manager/mechanisms/routing/certificates/schedule.ts";

export const MINUTE_MS = 60_000;
export const HOUR_MS = 3_600_000;
export const ACME = { agreeTos: true, email: "ops@example.com", directoryUrl: "https://ca.test/dir" };

interface Order {
  readonly host: string;
  status: string;
  chain: string;
}

export class FakeCa {
  /** Contact addresses by directory and key. */
  readonly accounts: Map<string, string> = new Map();
  readonly orders: Order[] = [];
  readonly calls: { readonly step: string; readonly atMs: number }[] = [];
  readonly replaced: Set<string> = new Set();
  issued = 0;
  signing = 0;
  lifetimeMs: number = 9 * HOUR_MS;
  isReachable: (host: string, token: string) => boolean = () => true;
  hasRecord: (value: string) => boolean = () => false;
  /** While set, validations fail with it and leave their challenge open. */
  openProblem: AcmeProblem | undefined;
  window: RenewalWindow | undefined;
  /** Runs before a request takes effect, and again before its response. It may throw or wait. */
  intercept: (step: string, when: "before" | "after") => Promise<void> | void = () => undefined;
  readonly #clock: ManualClock;

  constructor(clock: ManualClock) {
    this.#clock = clock;
  }

  times(step: string): readonly number[] {
    return this.calls.filter((call) => call.step === step).map(({ atMs }) => atMs);
  }

  readonly open: OpenAcme = (account) => {
    const steps = Object.entries(this.#steps(account)).map(([step, run]) => [
      step,
      async (...words: never[]) => {
        this.calls.push({ step, atMs: this.#clock.now() });
        await this.intercept(step, "before");
        const result: unknown = await (run as (...rest: never[]) => unknown)(...words);
        await this.intercept(step, "after");
        return result;
      },
    ]);
    return Promise.resolve(Object.fromEntries(steps) as AcmeSession);
  };

  #steps({ directoryUrl, keyPem: accountKey }: AcmeAccount): {
    [K in keyof AcmeSession]: (...words: Parameters<AcmeSession[K]>) => unknown;
  } {
    const account = `${directoryUrl} ${accountKey}`;
    const find = (url: string): Order => {
      if (!this.accounts.has(account)) throw new AcmeError("no account", { type: "accountDoesNotExist", status: 400 });
      const order = this.orders[Number(url)];
      if (order === undefined) throw new AcmeError("no such order", { status: 404 });
      return order;
    };
    const show = (url: string): AcmeOrder => ({
      url,
      status: find(url).status,
      authorizations: [url],
      finalize: url,
      certificate: url,
      problem: undefined,
      retryAfterMs: 0,
    });
    return {
      register: (email) => `account ${this.accounts.set(account, email).size}`,
      createOrder: ({ host, replacesPem }) => {
        if (replacesPem !== undefined && this.replaced.has(replacesPem))
          throw new AcmeError("already replaced", { type: "alreadyReplaced", status: 409 });
        if (replacesPem !== undefined) this.replaced.add(replacesPem);
        return show(String(this.orders.push({ host, status: "pending", chain: "" }) - 1));
      },
      getOrder: show,
      getChallenge: ({ url }, type) => {
        const { status } = find(url);
        const problem = status === "invalid" ? { type: "connection", detail: "connection refused" } : this.openProblem;
        const response = type === "dns-01" ? `r${url}` : "r";
        return { url, status: status === "ready" ? "valid" : status, token: `t${url}`, response, problem };
      },
      validate: ({ response, token, url }) => {
        if (this.openProblem !== undefined) return;
        find(url).status = this.isReachable(find(url).host, token) || this.hasRecord(response) ? "ready" : "invalid";
      },
      finalize: async ({ url }, { host, keyPem }) => {
        const order = find(url);
        if (order.status !== "ready") throw new AcmeError("not ready", { type: "orderNotReady", status: 403 });
        [order.status, this.issued, this.signing] = ["processing", this.issued + 1, this.signing + 1];
        const response = show(url);
        const fromMs = Math.floor(this.#clock.now() / 1_000) * 1_000;
        const about = { names: [host], publicKey: createPublicKey(keyPem), fromMs, untilMs: fromMs + this.lifetimeMs };
        order.chain = await sign(await testRoot(), about);
        [order.status, this.signing] = ["valid", this.signing - 1];
        return response;
      },
      download: ({ url }) => find(url).chain,
      renewalWindow: () => this.window,
    };
  }
}

export interface Stage {
  readonly clock: ManualClock;
  readonly ca: FakeCa;
  readonly cluster: CertificateCluster;
  readonly lead: (setup?: Partial<LeaderSetup>) => Promise<void>;
  /** Advances the clock in steps until the condition holds. */
  readonly until: (isReached: () => boolean, stepMs?: number) => Promise<void>;
  /** Waits for a chain other than the current one, and returns it. */
  readonly nextChain: (stepMs?: number) => Promise<string>;
}

export async function stage(t: TestContext, restored?: Store): Promise<Stage> {
  const clock = new ManualClock();
  const [ca, cluster] = [new FakeCa(clock), new CertificateCluster(clock, restored)];
  ca.isReachable = (host, token) => cluster.certificate(host)?.challengeToken === token;
  if (restored === undefined) await addCluster(cluster.store);
  const lead: Stage["lead"] = (setup) => cluster.lead({ openAcme: ca.open, ...setup });
  await lead();
  t.after(() => cluster.stop());
  const until: Stage["until"] = async (isReached, stepMs = 250) => {
    for (let step = 0; !isReached(); step += 1) {
      assert.ok(step < 2_000, `never reached ${String(isReached)}: ${JSON.stringify(cluster.status())}`);
      // Signing takes real time, and so does the internal CA, which tests wait for without advancing the clock.
      if (stepMs === 0) await sleep(5);
      while (ca.signing > 0) await sleep(1);
      await clock.advance(stepMs);
    }
  };
  const nextChain: Stage["nextChain"] = async (stepMs) => {
    const chain = (): string => cluster.certificate(HOST)?.chainPem ?? "";
    const before = chain();
    await until(() => ![before, ""].includes(chain()), stepMs);
    return chain();
  };
  return { clock, ca, cluster, lead, until, nextChain };
}

/** Replaces the leader at the nth point before or after a request or a commit. Returns whether that was reached. */
export async function dieAt({ ca, cluster, lead }: Stage, nth: number): Promise<() => boolean> {
  let points = 0;
  const point = (): void => {
    if (points++ !== nth) return;
    void lead();
    throw new Error("the leader died");
  };
  const update: Store["update"] = async (write) => {
    point();
    const result = await cluster.store.update(write);
    point();
    return result;
  };
  ca.intercept = point;
  await lead({ store: withUpdate(cluster.store, update) });
  return () => points > nth;
}
