// Lets components import their style sheets, which the bundler combines.

declare module "*.css";
