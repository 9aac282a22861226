// A model of an ACME server, which is slow and loses requests and responses. It checks that a host has one order at a
// time, and gets one certificate. An order that is never used does not count: its creation cannot be atomic.

import { createPublicKey } from "node:crypto";
import { type Root, createRoot } from "../../../../manager/mechanisms/ca/authority.ts";
import { AcmeError, type AcmeOrder, type AcmeSession } from "../../../../manager/features/certificates/acme.ts";
import { defined } from "../../../../proto/base/assert.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import type { Random } from "../../../../proto/base/random.ts";
import type { FakeDns } from "../../../unit/manager/features/certificates/fake-dns.ts";
import { sign } from "../../../unit/manager/features/certificates/pem.ts";
import type { World } from "../feature.ts";
import type { Router } from "./router.ts";

const DELAY_MAX_MS = 200;
const LOSS_RATE = 0.03;
const REJECTION_RATE = 0.1;

interface Order {
  readonly host: string;
  status: "pending" | "ready" | "valid" | "invalid";
  chainPem: string;
}

export class AcmeServer {
  readonly #world: World;
  readonly #routers: readonly Router[];
  readonly #dns: FakeDns;
  readonly #random: Random;
  readonly #orders = new Map<string, Order>();
  /** By host, the order that was used last. */
  readonly #used = new Map<string, Order>();
  #accountKeyPem: string | undefined;
  #root: Promise<Root> | undefined;

  constructor(world: World, routers: readonly Router[], dns: FakeDns) {
    this.#dns = dns;
    this.#world = world;
    this.#routers = routers;
    this.#random = world.fork();
  }

  /** Allows another account and other orders, because the cluster has lost its record of them. */
  excuse(): void {
    this.#used.clear();
    this.#accountKeyPem = undefined;
  }

  session(clock: Clock, accountKeyPem: string, signal: AbortSignal): AcmeSession {
    const { fail, isFaulty, trace } = this.#world;
    const random = this.#random;
    const travel = async (): Promise<void> => {
      await clock.sleep(random.float() * DELAY_MAX_MS, signal);
      if (isFaulty() && random.float() < LOSS_RATE) throw new AcmeError("the connection to the CA broke");
    };
    const request = async <T>(handle: () => T | Promise<T>): Promise<T> => {
      const response = await travel().then(handle);
      await travel();
      return response;
    };
    if ((this.#accountKeyPem ??= accountKeyPem) !== accountKeyPem) fail("the cluster has a second ACME account");
    return {
      register: () => request(() => "account"),
      createOrder: ({ host }) =>
        request(() => {
          const url = `order-${this.#orders.size}`;
          trace(`the CA creates ${url} for ${host}`);
          this.#orders.set(url, { host, status: "pending", chainPem: "" });
          return this.#describe(url);
        }),
      getOrder: (url) => request(() => this.#describe(url)),
      getChallenge: ({ url }) =>
        request(() => ({ url, status: this.#use(url).status, token: url, response: url, problem: undefined })),
      validate: ({ url }) =>
        request(() => {
          const order = this.#use(url);
          if (order.status !== "pending") return;
          const served = this.#routers.flatMap(({ table }) => [...table.routing.certificate.values()]);
          const isRejected = isFaulty() && random.float() < REJECTION_RATE;
          const isProven =
            served.some((each) => each.challengeToken === url) ||
            this.#dns.txt().some((line) => line.endsWith(` ${url}`));
          order.status = !isRejected && isProven ? "ready" : "invalid";
        }),
      finalize: ({ url }, { host, keyPem }) =>
        request(async () => {
          const order = this.#use(url);
          if (order.status !== "ready") throw new AcmeError("not ready", { type: "orderNotReady", status: 403 });
          const root = await (this.#root ??= createRoot({ clock, random }));
          const subject = { names: [host], publicKey: createPublicKey(keyPem), fromMs: clock.now() };
          order.chainPem = await sign(root, { ...subject, serialNumber: "01" });
          order.status = "valid";
          return this.#describe(url);
        }),
      download: ({ url }) => request(() => this.#use(url).chainPem),
      renewalWindow: () => request(() => undefined),
    };
  }

  #use(url: string): Order {
    const order = defined(this.#orders.get(url), url);
    if (order.status === "invalid") return order;
    const other = this.#used.get(order.host) ?? order;
    if (other !== order && other.status !== "invalid")
      this.#world.fail(`${url} is a second order for ${order.host}, whose first is ${other.status}`);
    this.#used.set(order.host, order);
    return order;
  }

  #describe(url: string): AcmeOrder {
    const { status } = defined(this.#orders.get(url), url);
    return { url, status, authorizations: [url], finalize: url, certificate: url, problem: undefined, retryAfterMs: 0 };
  }
}
