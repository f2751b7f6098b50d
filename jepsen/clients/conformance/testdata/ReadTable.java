import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.apache.iceberg.data.IcebergGenerics;
import org.apache.iceberg.data.Record;
import org.apache.iceberg.hadoop.HadoopTables;

/** Prints "ID ITEM" for each row of the Iceberg table in a directory, in the order of ids. */
public class ReadTable {
    public static void main(String[] args) throws Exception {
        List<Record> rows = new ArrayList<>();
        try (var scan = IcebergGenerics.read(new HadoopTables().load(args[0])).build()) {
            scan.forEach(rows::add);
        }
        rows.sort(Comparator.comparing(row -> (Long) row.getField("id")));
        for (Record row : rows) {
            System.out.println(row.getField("id") + " " + row.getField("item"));
        }
    }
}
