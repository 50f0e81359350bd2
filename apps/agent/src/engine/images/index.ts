export { distributionRoutes } from './distribution.js';
export { imageRoutes } from './image-routes.js';
export { flagOf } from './image-filters.js';
export { bytesOfLayers } from './image-views.js';
export { streamProgress } from './progress-stream.js';
export { loginRoute } from './login-route.js';
