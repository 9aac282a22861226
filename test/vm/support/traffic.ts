// Steady HTTP requests to the demo server from outside the machines, and the result of each. Every request opens its own
// connection, and none is retried.

import type { Wire } from "./network.ts";

const TIMEOUT_S = 20;
/** Follows each response body. */
const RESULT = "\\nresult: %{exitcode} %{http_code} %{errormsg}\\n";

export interface Route {
  readonly url: string;
  readonly host?: string;
  readonly perSecond: number;
}

export interface Answer {
  readonly url: string;
  readonly hostname: string;
  readonly taskId: string;
  readonly version: string;
}

export class Traffic {
  /** In the order of the requests, for each URL. */
  readonly answers: Answer[] = [];
  /** A line for each request that failed. */
  readonly failures: string[] = [];
  #isStopped = false;

  /** Sends requests on every route until `work` ends, and then waits for those in flight. */
  static async during(
    wire: Wire,
    routes: readonly Route[],
    work: (traffic: Traffic) => Promise<unknown>,
  ): Promise<Traffic> {
    const traffic = new Traffic();
    const sending = routes.map((route) => traffic.#send(wire, route));
    try {
      await Promise.race([work(traffic), ...sending]);
    } finally {
      traffic.#isStopped = true;
      await Promise.all(sending);
    }
    return traffic;
  }

  async #send(wire: Wire, { url, host, perSecond }: Route): Promise<void> {
    const count = Math.ceil(perSecond) + 1;
    const flags = ["-s", "--max-time", `${TIMEOUT_S}`, "--rate", `${60 * perSecond}/m`, "-H", "Connection: close"];
    if (host !== undefined) flags.push("-H", `Host: ${host}`);
    const words = ["curl", ...flags, "-w", RESULT, ...Array.from({ length: count }, () => url)];
    while (!this.#isStopped) {
      const { stdout, stderr } = await wire.run(words, { timeoutMs: (count + 1) * TIMEOUT_S * 1000 });
      const results = [...stdout.matchAll(/([^]*?)\nresult: (.*)\n/g)];
      if (results.length !== count) throw new Error(`curl did not make ${count} requests: ${stdout}${stderr}`);
      for (const [, body = "", result = ""] of results) {
        const [page, hostname = "", taskId = "", version = ""] =
          /^hostname: (.*)\ntask: .*\.(\w+)\nclient: .*\nversion: (.*)\n$/.exec(body) ?? [];
        if (result.startsWith("0 200") && page !== undefined) this.answers.push({ url, hostname, taskId, version });
        else this.failures.push(`${new Date().toISOString()} ${url}: ${result} ${body}`);
      }
    }
  }
}
