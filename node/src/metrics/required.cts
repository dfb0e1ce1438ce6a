// Requires the Prometheus client under each of its names. A function returns the error if its package does not load.
// This file stays CommonJS, because bundlers accept a missing package only in a `require` inside a `try`.
export = {
  "prom-client"(): unknown {
    try {
      return require("prom-client");
    } catch (error) {
      return error;
    }
  },
  "@prometheus-io/client"(): unknown {
    try {
      return require("@prometheus-io/client");
    } catch (error) {
      return error;
    }
  },
};
