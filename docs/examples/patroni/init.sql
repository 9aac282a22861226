-- Creates the application's user and database. Runs once, on the first primary.
\getenv password APP_PASSWORD
CREATE USER app PASSWORD :'password';
CREATE DATABASE app OWNER app;
