// Replays recorded commands against one daemon, tracking the exchanges played and the differences found.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { ApiClient } from "../../support/servers/api-client.ts";
import { differences } from "./compare.ts";
import { Names } from "./names.ts";
import { type Exchange, callOf } from "./recordings.ts";
import { isLeftOut, isWanted } from "./expected-differences.ts";
import { type LiveAnswer, send } from "./wire.ts";

interface PlayOptions {
  /** The body for a request that uploads an archive. */
  readonly archive?: Buffer;
  /** Runs while the command waits for its responses. */
  readonly meanwhile?: () => Promise<unknown>;
}

const PATIENCE_MS = 60_000;
/** A shorter wait once the test has failed, when further differences are only collected. */
const HASTE_MS = 2_000;
const PAUSE_MS = 50;
/** The CLI continues while these requests are open. */
const IN_BACKGROUND = /\/(attach|wait)$/;

export class Player {
  readonly api: ApiClient;
  readonly names: Names;
  readonly played: Exchange[] = [];
  readonly differences: string[] = [];
  readonly #exchanges: readonly Exchange[];

  constructor(api: ApiClient, exchanges: readonly Exchange[]) {
    this.api = api;
    this.names = new Names(exchanges);
    this.#exchanges = exchanges;
  }

  /** `labels` is a space-separated list of command labels. */
  async play(labels: string, options: PlayOptions = {}): Promise<void> {
    for (const label of labels.split(/\s+/)) await this.#command(label, options);
  }

  async #command(label: string, { archive, meanwhile }: PlayOptions): Promise<void> {
    const exchanges = this.#exchanges.filter((exchange) => exchange.rec === label && !isLeftOut(exchange));
    assert.notEqual(exchanges.length, 0, `${label} is not recorded`);
    const open = new Map<Exchange, LiveAnswer>();
    for (const exchange of exchanges) {
      await this.names.lookUp(exchange, this.api);
      if (exchange.aborted === true || IN_BACKGROUND.test(callOf(exchange)))
        open.set(exchange, await this.#send(exchange, archive));
      else await this.#judge(exchange, () => this.#whole(exchange, archive), exchange.req.startsWith("GET"));
    }
    await meanwhile?.();
    for (const [exchange, answer] of open) {
      await this.#judge(exchange, () => Promise.resolve(answer), true);
      answer.close();
    }
  }

  /** The recording had seconds between commands, so read-only requests are retried until the daemon catches up. */
  async #judge(exchange: Exchange, answer: () => Promise<LiveAnswer>, mayRepeat: boolean): Promise<void> {
    const deadline = performance.now() + (this.differences.length === 0 ? PATIENCE_MS : HASTE_MS);
    // Some maps are keyed by ID.
    const expected = {
      ...exchange,
      resBody: exchange.resBody.replace(/\w{64}(?=":)/g, (id) => this.names.translate(id)),
    };
    const look = async (): Promise<readonly string[]> =>
      differences(expected, await answer(), (one) => isWanted(exchange, one));
    let found = await look();
    while (found.length > 0 && performance.now() < deadline) {
      if (!mayRepeat) break;
      await sleep(PAUSE_MS);
      found = await look();
    }
    this.played.push(exchange);
    this.differences.push(...found.map((one) => `${exchange.rec} ${callOf(exchange)} ${one}`));
  }

  async #whole(exchange: Exchange, archive: Buffer | undefined, triesLeft = 50): Promise<LiveAnswer> {
    const answer = await this.#send(exchange, archive);
    await answer.closed;
    // The managers changed the object between the version read and the update.
    if (triesLeft > 0 && answer.bytes().includes("update out of sequence")) {
      await sleep(PAUSE_MS);
      return this.#whole(exchange, archive, triesLeft - 1);
    }
    this.names.learn(exchange, answer.bytes());
    return answer;
  }

  async #send(exchange: Exchange, archive: Buffer | undefined): Promise<LiveAnswer> {
    let req = this.names.translate(exchange.req);
    const updated = /^POST (.*)\/update\?.*version=/.exec(req)?.[1];
    if (updated !== undefined) {
      const { Version } = await this.api.ok<{ Version: { Index: number } }>(`GET ${updated}`);
      req = req.replace(/version=\d+/, `version=${Version.Index}`);
    }
    return send(this.api.socketPath, { ...exchange, req, reqBody: this.names.translate(exchange.reqBody) }, archive);
  }
}
