// Selects the commands and variables that GitHub and GitLab would use for an event, from the files in docs/examples.

import { readFileSync } from "node:fs";
import { runInNewContext } from "node:vm";
import { parse } from "yaml";
import { ROOT } from "../../support/source-tree.ts";

type Variables = Readonly<Record<string, string>>;

export interface CiEvent {
  readonly action: "push" | "opened" | "synchronize" | "closed";
  readonly number: number;
  readonly isFork: boolean;
  /** The repository's secrets and variables. */
  readonly settings: Variables;
}

export interface CiCommand {
  readonly script: string;
  readonly env: Variables;
  readonly hasCheckout: boolean;
}

interface GithubStep {
  readonly if?: string;
  readonly uses?: string;
  readonly run?: string;
  readonly env?: Variables;
}

interface GithubWorkflow {
  readonly on: { readonly push?: object; readonly pull_request?: { readonly types: readonly string[] } };
  readonly jobs: Readonly<Record<string, GithubStep & { readonly steps: readonly GithubStep[] }>>;
}

interface GitlabJob {
  readonly rules?: readonly { readonly if: string; readonly when?: string }[];
  readonly environment: { readonly on_stop?: string };
  readonly variables?: Variables;
  readonly before_script: readonly string[];
  readonly script: readonly string[];
}

const read = (path: string): unknown => parse(readFileSync(`${ROOT}/docs/examples/${path}`, "utf8"), { merge: true });

export function githubCommands({ action, isFork, number, settings }: CiEvent): readonly CiCommand[] {
  const event = { action, number, pull_request: { head: { repo: { full_name: isFork ? "eve/shop" : "us/shop" } } } };
  const context = { github: { event, repository: "us/shop", actor: "ann" }, secrets: settings, vars: settings };
  // The examples' expressions are also valid JavaScript.
  const evaluate = (expression: string): string => String(runInNewContext(expression, context));
  const expand = (text: string): string => text.replaceAll(/\$\{\{(.*?)\}\}/g, (_, inner: string) => evaluate(inner));
  const applies = (step: GithubStep): boolean => evaluate(step.if ?? "true") === "true";
  return ["deploy", "preview"]
    .map((name) => read(`github/${name}.yml`) as GithubWorkflow)
    .filter(({ on }) => action in on || on.pull_request?.types.includes(action) === true)
    .flatMap(({ jobs }) => Object.values(jobs).filter(applies))
    .flatMap((job) => {
      const steps = job.steps.filter(applies);
      const hasCheckout = steps.some(({ uses = "" }) => uses.startsWith("actions/checkout@"));
      return steps.flatMap(({ env, run }) => {
        const pairs = Object.entries({ ...job.env, ...env }).map(([key, text]) => [key, expand(text)] as const);
        return run === undefined ? [] : { script: run, env: Object.fromEntries(pairs), hasCheckout };
      });
    });
}

export function gitlabCommands({ action, isFork, number, settings }: CiEvent): readonly CiCommand[] {
  const push = { CI_PIPELINE_SOURCE: "push", CI_COMMIT_BRANCH: "main" };
  const request = {
    CI_PIPELINE_SOURCE: "merge_request_event",
    CI_MERGE_REQUEST_IID: String(number),
    CI_MERGE_REQUEST_PROJECT_ID: "1",
    CI_MERGE_REQUEST_SOURCE_PROJECT_ID: isFork ? "2" : "1",
  };
  const env = { ...settings, CI_PROJECT_ID: "1", CI_DEFAULT_BRANCH: "main", ...(action === "push" ? push : request) };
  const jobs = read("gitlab/gitlab-ci.yml") as Readonly<Record<string, GitlabJob>>;
  const runs = ({ rules }: GitlabJob, when?: string): boolean =>
    rules?.some((rule) => rule.when === when && runInNewContext(rule.if.replaceAll("$", "env."), { env }) === true) ??
    false;
  const started = Object.values(jobs).filter((job) => runs(job));
  const stopping = started.flatMap(({ environment }) => jobs[environment.on_stop ?? ""] ?? []);
  return (action === "closed" ? stopping.filter((job) => runs(job, "manual")) : started).flatMap((job) => {
    const hasCheckout = job.variables?.["GIT_STRATEGY"] !== "none";
    return [...job.before_script, ...job.script].map((script) => ({ script, env, hasCheckout }));
  });
}
