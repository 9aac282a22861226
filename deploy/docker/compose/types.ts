// The model: a Compose file in its long forms, after interpolation. Merging, printing and the stack conversion work on
// it. Keys are spelled as in the file. Durations are strings in Go's format, and sizes are byte counts as strings. Keys
// that are only printed, or only read through the field table, need not be listed.

import type { Named, Located } from "./location.ts";

/** A mapping defined by the format, in which every key is optional. */
export type Mapping<T> = { readonly [K in keyof T]?: T[K] | undefined } & Located;

type Texts = readonly string[];

/** Keys for what the file implies, which are not printed. */
export const INACTIVE: unique symbol = Symbol("inactive");
export const RELATIVE: unique symbol = Symbol("relative");
export const SHORT: unique symbol = Symbol("short");

export type Model = Mapping<{
  /** The services of profiles that are not enabled. */
  [INACTIVE]: Named<Service>;
  version: string;
  include: readonly Include[];
  services: Named<Service>;
  networks: Named<Network>;
  volumes: Named<Volume>;
  secrets: Named<FileObject>;
  configs: Named<FileObject>;
  "x-tsswarm": Mapping<{ protected: boolean; failover: Failover | false }>;
}>;

export type Failover = Mapping<{ "max-loss": string }>;

export type Include = Mapping<{ path: Texts; env_file: Texts; project_directory: string }>;

export type Service = Mapping<
  Record<"image" | "restart" | "stop_grace_period", string> &
    Record<
      "network_mode" | "platform" | "runtime" | "cpus" | "mem_limit" | "mem_reservation" | "memswap_limit",
      string
    > &
    Record<"cap_add" | "cap_drop" | "extra_hosts", Texts> &
    Record<"profiles" | "security_opt" | "tmpfs" | "volumes_from", Texts> &
    Record<"pids_limit" | "scale", number> & {
      "x-pre-deploy": boolean;
      "x-tsswarm": Extension;
      build: Build;
      /** Under `up`, the service runs its `image` although it has `build`. */
      skipsBuild: boolean;
      pull_policy: unknown;
      pre_start: unknown;
      provider: unknown;
      container_name: string;
      hostname: string;
      links: Texts;
      external_links: Texts;
      privileged: boolean;
      devices: readonly unknown[];
      pid: string | null;
      userns_mode: string;
      ipc: string;
      command: Texts | null;
      entrypoint: Texts | null;
      /** The Compose dialect turns a list into a mapping. */
      depends_on: Texts | Named<Dependency>;
      deploy: Deploy;
      /** Null is a name without a value. */
      environment: Named<string | null>;
      env_file: readonly EnvFile[];
      label_file: readonly EnvFile[];
      extends: Mapping<{ service: string; file: string }>;
      healthcheck: Health;
      labels: Named<string>;
      logging: Mapping<{ driver: string; options: Named<string> }>;
      networks: Named<Attachment | null>;
      ports: readonly Port[];
      secrets: readonly FileUse[];
      configs: readonly FileUse[];
      tty: boolean;
      ulimits: Named<Ulimit>;
      volumes: readonly ServiceMount[];
      /** The next three name other services. up/sidecars.ts derives them from `network_mode` and `volumes_from`. */
      follows: Texts;
      networkOf: { readonly key: string; readonly awaitsHealth: boolean };
      volumesOf: readonly { readonly key: string; readonly readOnly: boolean }[];
    }
>;

/** The values of x-tsswarm, as written. */
export type Extension = Named<
  | ExtensionScalar
  | readonly ExtensionScalar[]
  | readonly Route[]
  | Scrub
  | Named<readonly ExtensionScalar[]>
  | Mapping<Record<string, ExtensionScalar>>
  | undefined
>;
export type Scrub = Mapping<{ command: Texts; timeout: string }>;
export type ExtensionScalar = string | number;
export type Route =
  | string
  | Mapping<
      Record<"path" | "protocol" | "tls" | "cert" | "key" | "http" | "drain_timeout", string> &
        Record<"redirect" | "basic_auth" | "forward_auth" | "rate_limit" | "body_limit" | "error_page", string> &
        Record<"hosts" | "allow" | "forward_auth_headers", Texts> &
        Record<"request_headers" | "response_headers", Named<string>> &
        Record<"sticky" | "exact" | "strip_prefix" | "compress" | "also_published", boolean> &
        Record<"port" | "redirect_status", number> &
        Record<"hsts", string | boolean>
    >;

export type Attachment = Mapping<{ aliases: Texts; ipv4_address: string; driver_opts: Named<string> }>;
export type Dependency = Mapping<{
  condition: "service_started" | "service_healthy" | "service_completed_successfully";
  restart: boolean;
  required: boolean;
}>;
export type EnvFile = Mapping<{ path: string; required: boolean; format: "raw" }> & { readonly absolute: string };
export type FileUse = Mapping<{ source: string; target: string; uid: string; gid: string; mode: number }>;
export type Build = Mapping<
  Record<"context" | "dockerfile" | "dockerfile_inline" | "network" | "target" | "shm_size", string> &
    Record<"cache_from" | "cache_to" | "entitlements" | "extra_hosts" | "platforms" | "ssh" | "tags", Texts> &
    Record<"no_cache" | "pull" | "privileged", boolean> &
    Record<"labels" | "additional_contexts", Named<string>> & {
      args: Named<string | null>;
      secrets: readonly FileUse[];
      ulimits: Named<Ulimit>;
    }
>;

export type Ulimit = number | Mapping<{ soft: number; hard: number }>;

type Health = Mapping<
  Record<"timeout" | "interval" | "start_period" | "start_interval", string> & {
    test: Texts;
    retries: number;
    disable: boolean;
  }
>;

export type Port = Mapping<{
  name: string;
  mode: string;
  host_ip: string;
  target: number;
  /** A string is a range, meaning any one port in it. */
  published: number | string;
  protocol: string;
}>;

export type ServiceMount = Mapping<{
  /** A bind whose source was written as a relative path. */
  [RELATIVE]: boolean;
  /** The file does not set `create_host_path`, and Compose implies it, as in the short syntax. */
  [SHORT]: boolean;
  type: string;
  source: string;
  target: string;
  read_only: boolean;
  bind: Mapping<{ propagation: string; create_host_path: boolean; recursive: string }>;
  volume: Mapping<{ nocopy: boolean; subpath: string; labels: Named<string> }>;
  tmpfs: Mapping<{ size: number; mode: number }>;
  image: Mapping<{ subpath: string }>;
}>;

export type Deploy = Mapping<{
  mode: string;
  replicas: number;
  labels: Named<string>;
  resources: Mapping<{ limits: Amounts; reservations: Amounts }>;
  update_config: Mapping<{ order: string }>;
  rollback_config: Mapping<{ order: string }>;
  restart_policy: Mapping<{ condition: string; delay: string; max_attempts: number; window: string }>;
  placement: Mapping<{
    constraints: Texts;
    preferences: readonly Mapping<{ spread: string }>[];
    max_replicas_per_node: number;
  }>;
}>;

type Amounts = Mapping<{
  cpus: string;
  memory: string;
  pids: number;
  generic_resources: readonly Mapping<{ discrete_resource_spec: Mapping<{ kind: string; value: number }> }>[];
}>;

/** The keys that networks, volumes, secrets and configs share. */
export type Resource = Mapping<{
  name: string;
  external: boolean;
  labels: Named<string>;
  driver: string;
  driver_opts: Named<string>;
}>;

export type Volume = Resource & Mapping<{ "x-tsswarm": VolumeExtension }>;
export type VolumeExtension = Mapping<{ backup: readonly VolumeBackup[] }>;
export type VolumeBackup = Mapping<{
  destination: string;
  schedule: string;
  schedule_time_zone: string;
  pre_command: readonly string[];
  pre_command_service: string;
  pre_command_timeout: string;
  keep: Mapping<Record<"last" | "hourly" | "daily" | "weekly" | "monthly" | "yearly", number>>;
  test: VolumeTest;
}>;
export type VolumeTest = Mapping<Record<"schedule" | "timeout" | "service", string> & { command: Texts }>;
export type FileObject = Resource & Mapping<Record<"file" | "environment" | "content" | "template_driver", string>>;
export type Network = Resource &
  Mapping<Record<"internal" | "attachable" | "enable_ipv4" | "enable_ipv6", boolean> & { ipam: Ipam }>;

type Ipam = Mapping<{
  driver: string;
  config: readonly Mapping<{ subnet: string; gateway: string; ip_range: string }>[];
  options: Named<string>;
}>;
