// The views of networks, volumes, secrets and configs.

export type ResourceViews = Readonly<Record<never, never>>;

export type ResourceStreams = Readonly<Record<never, never>>;
