CREATE ROLE app LOGIN PASSWORD 'secret';
CREATE ROLE reader;
CREATE ROLE "team lead";
CREATE ROLE "größe";
ALTER ROLE app SET work_mem = '3MB';
GRANT reader TO "team lead" WITH ADMIN OPTION;
GRANT pg_monitor TO "größe";
SET ROLE "team lead";
GRANT reader TO app;
